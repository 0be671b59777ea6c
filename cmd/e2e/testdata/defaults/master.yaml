# The defaults of the original program, with which the tests compare their results. The tests of cmd/package have Troupe's.
daily_backups: 0
network_range: ""
contended_offer_timeout: 0ns
