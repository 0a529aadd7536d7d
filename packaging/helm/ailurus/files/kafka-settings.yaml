# Some of the ignored prefixes in settings.yaml also begin settings of Ailurus. Below those, a name
# is a mistake unless it begins like one of these settings of Kafka.
prefixes:
  - controller.performance.
  - controller.quorum.
  - controller.socket.
  - group.consumer.assignor.offload.
  - group.consumer.regex.
  - group.share.assignor
  - group.share.dlq.
  - group.share.enable
  - group.share.initialize.
  - group.share.max.groups
  - group.share.persister.
  # Ailurus has no streams groups, so a mistake in their settings does no harm.
  - group.streams.
  - queued.max.requests
  - quota.consumer.default
  - quota.producer.default
  - remote.fetch.max.wait.
  - remote.list.
  - remote.log.index.
  - remote.log.manager.copier.thread.
  - remote.log.manager.copy.quota.window.
  - remote.log.manager.expiration.
  - remote.log.manager.fetch.quota.window.
  - remote.log.manager.follower.
  - remote.log.manager.task.
  - remote.log.manager.thread.
  - remote.log.metadata.
  - remote.log.reader.
  - remote.log.storage.manager.
  - remote.log.storage.system.
  - replica.fetch.
  - replica.high.
  - replica.lag.
  - replica.socket.
  - transaction.partition.verification.
  - transaction.state.log.load.
