topics:
  - name: example.jobs
    partitions: 1
  - name: dlq.example.jobs
    partitions: 1
    config: { errors.deadletterqueue.group.enable: true }
groups:
  - name: example.workers
    config:
      share.auto.offset.reset: earliest
      share.delivery.count.limit: 3
      # The delay doubles after each attempt.
      share.retry.delay.ms: 1s
      share.retry.delay.max.ms: 30s
      errors.deadletterqueue.topic.name: dlq.example.jobs
      errors.deadletterqueue.copy.record.enable: true
