// Package allocator contains the actor that decides which resources are offered to which framework. It implements
// hierarchical dominant resource fairness (DRF) over trees of roles with weights and quotas.
//
// # Model
//
// An agent has total resources. Parts of them are held by clients, and the rest is free. A client is a framework in one
// of its roles. It holds offered resources until RecoverResources or RecoverOffers returns them, whether it uses them
// or not. Resources in one message are kept together as an immutable bundle, with cached sums and messages. If a
// complete free bundle is offered and returned, no arithmetic is needed. Similar agents share their bundles
// (bundle.go).
//
// A claim contains the resources that a client, or a role with its subtree, holds in the cluster. Claims are sorted by
// dominant share: the frameworks of a role in one line, and the roles below a role in another (sorter.go).
//
// # Allocation runs
//
// Offers are created in allocation runs (run.go). A run starts
//
//   - at each allocation interval, for all agents;
//   - immediately when a framework is added or changes its requests, for all agents, and when an agent is added or
//     changes, for this agent;
//   - immediately when resources are returned, for their agents. With many offers, these runs are less frequent and
//     cover more agents (run.go).
//
// The agents that a run was requested for are due. The run
//
//  1. selects those that are dirty and that a framework may want (candidates),
//  2. offers resources to roles whose guarantee is not satisfied (first stage),
//  3. offers the rest by fair share (second stage), and repeats both stages for demoted frameworks,
//  4. sends all offers to the master in one message. It contains AssignedResources for each framework, which consist of
//     a parcel for each agent: the resources that are offered there in one role. Similar agents share a parcel. The
//     master creates a batch of offers from the AssignedResources of each framework.
//
// Each stage processes the agents in random order. For each agent, it walks down the tree of roles, in the order of
// each line, and offers free resources to one client after the other until nothing is left. An offer begins as a
// proposal of all free resources that the client can have. Rules then reject it or remove some of its resources, for
// example because of a filter, a capability or a quota. The result is offered and immediately counts as held, so that
// the next agent is allocated according to the new shares. ExplainRefusals uses the same rules, so its explanations
// always match the allocations (rule.go).
//
// # Quotas
//
// A top-level role can have a guarantee and limits. Both are compared with its consumption: all resources reserved to
// its subtree, and the unreserved ones that its subtree holds, including offers (role.go).
//
//   - The first stage offers a role the resources that are missing from its guarantee, regardless of its share, with
//     enough other resources to make the offer useful.
//   - Resources for unsatisfied guarantees must remain free, even if the role has no framework yet. The quota rule
//     compares each offer with the headroom, which is the sum of free unreserved resources on all agents, and removes
//     resources that guarantees need.
//   - The same rule removes resources above the limits of the role. A framework that belongs to a group has the limits of its
//     top-level role, and can use what is kept free for that role's guarantee.
//   - After a failover with quotas, nothing is offered until most agents have re-registered. Otherwise the first
//     agents would be allocated without regard to guarantees (allocator.go).
//
// # Incremental work
//
// A run considers only dirty agents, on which an allocation may have become possible since the last run. After a run,
// an agent is clean. It remembers which clients took none of its free resources, and considers them again only after a
// relevant change (filter.go):
//
//   - If its free resources, its description, or filters for it change, it forgets all refusals or those of the
//     affected clients, and becomes dirty. If an offer returns unchanged, the refusals from before the offer apply
//     again.
//   - If a client's requests change, all agents forget the refusals of the client and become dirty.
//   - If a quota prevented an allocation, no refusals are remembered, and the agent is marked as withheld. It becomes
//     dirty when more resources may be available under the quota.
//
// A run without changes therefore costs nothing, and a single framework that revives its offers doesn't cause all 500
// frameworks to be considered for 10,000 agents.
//
// # Guarantees
//
//   - No resources are offered twice. The free resources of an agent are its total minus the held ones, and never
//     negative.
//   - Inconsistent messages, such as those about an unknown agent, or that return more than is held, are rejected
//     completely. They are logged and counted in allocator/refused_messages.
//   - The same messages have the same effects. Random decisions depend on one ID that is generated at the start.
//   - All sums (shares, quotas, headroom) are consistent. Tests recompute them after every message.
//
// The behavior is that of Mesos' hierarchical allocator, with these differences: resources that frameworks use count
// from the start, even if the master has not added their agent yet. Allocations of a run immediately count for the
// parents of a role and for unsatisfied guarantees. Returned resources are offered before the next interval. A filter
// ends at the first run after its expiration.
package allocator
