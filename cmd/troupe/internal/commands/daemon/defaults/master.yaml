daily_backups: 7
network_range: auto
contended_offer_timeout: 10secs
