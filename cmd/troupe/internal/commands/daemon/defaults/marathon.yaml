no_backoff_after: 10secs
kill_grace_period: 10secs
pull_before_update: true
pin_images: true
