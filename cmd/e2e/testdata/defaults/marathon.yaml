# The defaults of the original program, with which the tests compare their results. The tests of cmd/package have Troupe's.
no_backoff_after: 0ns
kill_grace_period: 0ns
pull_before_update: false
pin_images: false
