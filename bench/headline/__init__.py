"""The headline benchmark: the ordinary load beside Apache Kafka."""
