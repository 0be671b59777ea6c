# The development tasks of this repository. If Task is not installed, run:
#   go run github.com/go-task/task/v3/cmd/task@v3.54.0 --list
version: '3'

# The build cache depends on these settings: with different ones, such as -trimpath for one of the tasks, Go compiles
# everything again.
env:
  CGO_ENABLED: '0'

vars:
  STATICCHECK: honnef.co/go/tools/cmd/staticcheck@v0.8.2
  TYPESCRIPT: /usr/local/lib/troupe-typescript@7.1.2/node_modules/.bin/tsc
  SEEDS: '{{.SEEDS | default "100"}}'
  FUZZTIME: '{{.FUZZTIME | default "20s"}}'
  # The number of packages tested at the same time. Some mostly wait, so it exceeds the number of processors.
  PACKAGES: $(($(nproc) + 1))
  # With less garbage collection, the compiler and the linters need less processor time. It has no effect on their results.
  TOOLS: -toolexec='env GOGC=off GOMEMLIMIT=1GiB'
  OPERATOR: go test -vet=off -count=1 -timeout 0 -v ./cmd/package -run TestRandomOperator -args --duration=30m
  # The race detector would find nothing in these packages and take minutes. Actors and messages have no goroutines,
  # which `task lint` checks for actors, a simulated cluster has only one, and the tests of these commands run separate
  # processes. The tests of `troupe simulate` include parallel clusters.
  WITHOUT_RACES: /cmd/(e2e|chaos|lint|package|internal/promise)$|/actors/(agent|alerter|allocator|executor|framework|master|quorum|registrar|simulation|snapshotter)(/|$)|/messages/(codec|resources|text|units|secrets|rights)$

tasks:
  default:
    desc: List all tasks
    cmds: [task --list]

  setup:
    desc: Install the requirements of the tests on a Debian machine (root)
    cmds:
      - ./.ci/setup

  generate:
    desc: Generate Go code from the .proto files
    cmds:
      - go run ./messages/generate

  build:
    desc: Build the static binary bin/troupe
    cmds:
      - go build -v -o bin/ ./cmd/troupe

  package:
    desc: Build Debian and RPM packages, and an OCI image, in dist/ (task package -- --arch=amd64 --kinds=deb)
    cmds:
      - go run ./cmd/package {{.CLI_ARGS}}

  run:
    desc: Run a cluster on this machine until interrupted (task run -- --agents=3)
    cmds:
      - go run ./cmd/troupe local {{.CLI_ARGS}}

  check:
    desc: Run the tests and the lint of what the uncommitted changes affect, or the changes since a commit (task check BASE=main)
    env: {TASK: '{{.TASK_EXE}}'}
    cmds:
      - ./.ci/check {{.BASE | default "HEAD"}}

  lint:
    desc: Check formatting, the density of new code, generated code, imports, calls between nodes, the purity of actors and the types of the web UI; run vet and staticcheck
    cmds:
      - unformatted=$(gofmt -l {{.ONLY | default "."}}); echo "$unformatted"; test -z "$unformatted"
      - go run ./cmd/lint/density
      - go vet {{.TOOLS}} {{.ONLY | default "./..."}}
      - go run ./messages/generate -check
      - go run ./cmd/lint {{.ONLY | default "./..."}}
      - test -x {{.TYPESCRIPT}} || { echo "task setup installs TypeScript's checker"; exit 1; }
      - '{{.TYPESCRIPT}} -p cluster/webui'
      # SA1019: deprecated parts of Mesos' API are still supported.
      - GOGC=200 go run {{.STATICCHECK}} -checks=inherit,-SA1019 {{.ONLY | default "./..."}}

  short:
    desc: Run the short tests
    cmds:
      - go test -short {{.TOOLS}} -vet=off -p {{.PACKAGES}} {{.CLI_ARGS}} {{.ONLY | default "./..."}}

  test:
    desc: Run all tests except the slow ones
    cmds:
      # These begin first, because they take the longest. Most of them wait while others use the processors. `task lint` runs vet.
      # cmd/e2e alone can take over 35 minutes on two cores.
      - go test {{.TOOLS}} -vet=off -p {{.PACKAGES}} -timeout 60m {{.CLI_ARGS}} ./cmd/e2e ./cmd/package ./cmd/chaos {{.ONLY | default "./..."}}

  slow:
    desc: Run the slow tests of an area, or list the areas (root; task slow AREA=hosts -- -v)
    cmds:
      - ./.ci/slow {{.AREA}} {{.CLI_ARGS}}

  race:
    desc: Run the tests with the race detector, except those without goroutines or with separate processes (needs a C compiler)
    cmds:
      # CGO_ENABLED is not in env, because an exported variable, as in the README, would override it. The tags select the
      # same code as without cgo.
      - CGO_ENABLED=1 go test -race {{.TOOLS}} -tags=netgo,osusergo -vet=off -p {{.PACKAGES}} -timeout 20m {{.CLI_ARGS}}
        $(go list {{.ONLY | default "./..."}} | grep -Ev '{{.WITHOUT_RACES}}')

  rewrite:
    desc: Update the expected output in test scripts; review all differences before you commit them
    cmds:
      - go test $(grep -rlE 'cockroachdb/datadriven|actors/replay/replaytest' --include=*_test.go . | xargs -n1 dirname | sort -u) -rewrite

  fuzz:
    desc: Run each fuzz target for FUZZTIME (FUZZTIME=10m task fuzz)
    cmds:
      - ./.ci/fuzz {{.FUZZTIME}}

  simulate:
    desc: Simulate clusters with all faults for SEEDS new seeds, each twice, and outside CI all seeds that have ever failed (SEEDS=1000 task simulate)
    cmds:
      - test -n "$CI" || TROUPE_SLOW=simulation go test -count=1 -timeout 90m -run FormerFailures ./actors/simulation/scenarios
      - ./.ci/seeds simulate {{.SEEDS}} {{.CLI_ARGS}}

  explore:
    desc: Run all tests with random faults for new seeds, and add those that fail to release-check (root; task explore -- volumes batch)
    cmds:
      - ./.ci/seeds explore {{.CLI_ARGS}}

  release-check:
    desc: Run the checks that take too long for CI, except those that have passed with the same inputs (root; task release-check -- race)
    env: {TASK: '{{.TASK_EXE}}'}
    cmds:
      - ./.ci/setup --release
      - ./.ci/release {{.CLI_ARGS}}

  promise:
    desc: Record the commands, flags, routes, columns, exit statuses and examples of the working tree as released
    dir: cmd/internal/promise
    cmds:
      - go test -vet=off -count=1 ../../troupe/program ../../e2e -run 'TestReleased(Commands|Routes|Output)' -promise=$PWD
      - rm -r testdata && mkdir -p testdata/examples
      - cp ../../examples/{main,job,queue}.go testdata/examples
      - cp -r ../../examples/*/ ../../../actors/framework/examples/{batch,keepalive,queue,wordcount} testdata

  chaos:
    desc: Test real processes with random faults, and then run chaos-volumes, for half an hour each (root; task chaos -- --duration=5m --seed=7)
    cmds:
      - go run ./cmd/chaos {{.CLI_ARGS}}
      # Flags other than --duration and --seed select a variant of the first part, which then runs alone.
      - '{{if not (regexMatch "--(only|clock|chronos|quorum|patience|keep|help)" .CLI_ARGS)}}{{.OPERATOR}} {{.CLI_ARGS}}{{end}}'

  chaos-volumes:
    desc: Test the volumes of installed packages with a random operator for half an hour (root; task chaos-volumes -- --duration=5m --seed=7)
    cmds:
      - '{{.OPERATOR}} {{.CLI_ARGS}}'

  soak:
    desc: Run an application for two hours with deployments, jobs and faults, and look for growth of state, memory and disk (root; task soak -- --soak=30m --seed=7)
    cmds:
      - go test -vet=off -count=1 -timeout 0 -v ./cmd/package -run TestSoak -args --soak=2h {{.CLI_ARGS}}

  bench:
    desc: Measure the performance (task bench -- offers allocation)
    cmds:
      - go run ./benchmarks {{.CLI_ARGS}}
