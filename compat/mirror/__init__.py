"""The suites `mirror` and `mirror-old`: Ailurus copies Apache Kafka, and the clients move."""
