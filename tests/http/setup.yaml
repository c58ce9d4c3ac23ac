topics:
  - name: parcels
    partitions: 6
  - name: dlq.parcels
    partitions: 1
    config: { errors.deadletterqueue.group.enable: true }
groups:
  - name: packers
    config:
      # The jobs of a lost response return after this time.
      share.record.lock.duration.ms: 15s
      errors.deadletterqueue.topic.name: dlq.parcels
      errors.deadletterqueue.copy.record.enable: true
