package rights

import "strings"

// Share is a group, with its subgroups, to which limits apply, so that its users can't use up what all groups share.
type Share struct {
	Group string
	// percent is the size of its limits, relative to those of a top-level group.
	percent int
}

// Shares returns the shares that limit the changes in a group by a user with this level there:
//
//   - None for an admin of /.
//   - The whole cluster for other users with the level in /, because they can create any number of top-level groups.
//   - Otherwise the top-level group. If the user has the level only in a subgroup, that is a second share, so that
//     /teams/shop leaves room for /teams/blog.
func (s Set) Shares(level Level, group string) []Share {
	switch root := s.Level("/"); {
	case root == Admin:
		return nil
	case root >= level:
		return []Share{{"/", 1000}}
	case s.Level(group) < level:
		return nil // The user can't change anything.
	}
	var shares []Share
	for end := 1; end <= len(group); end++ {
		if end < len(group) && group[end] != '/' {
			continue
		}
		granted := s.Level(group[:end]) >= level
		if len(shares) == 0 {
			shares = append(shares, Share{group[:end], 100})
		} else if granted {
			shares = append(shares, Share{group[:end], 50})
		}
		if granted {
			break
		}
	}
	return shares
}

// Contains reports whether a group, or an object with an absolute ID, is part of the share.
func (s Share) Contains(id string) bool {
	rest, found := strings.CutPrefix(id, s.Group)
	return found && (s.Group == "/" || rest == "" || rest[0] == '/')
}

// Limit converts the limit of a top-level group to that of the share.
func (s Share) Limit(ofTopLevel int) int { return int(int64(ofTopLevel) * int64(s.percent) / 100) }
