topics:
  - name: example.images
    partitions: 1
  - name: example.thumbnails
    partitions: 1
  - name: dlq.example.images
    partitions: 1
    config: { errors.deadletterqueue.group.enable: true }
groups:
  - name: example.resizers
    config:
      share.delivery.count.limit: 3
      # The delay doubles after each attempt.
      share.retry.delay.ms: 1s
      share.retry.delay.max.ms: 30s
      errors.deadletterqueue.topic.name: dlq.example.images
      errors.deadletterqueue.copy.record.enable: true
