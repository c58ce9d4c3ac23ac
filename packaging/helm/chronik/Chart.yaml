apiVersion: v2
name: chronik
description: Chronik Stream, a Kafka-compatible cluster.
type: application
version: 0.15.0
# The default image. The release workflow sets the repository to which it publishes.
appVersion: 0.15.0
annotations:
  imageRepository: chronik
# Node IDs come from the numbers of the pods, which older versions do not provide.
kubeVersion: ">=1.28.0-0"
