apiVersion: v2
name: ailurus
description: A Kafka-compatible broker that needs no other service
type: application
version: 0.3.0-dev
appVersion: 0.3.0-dev
# A broker's id comes from the label apps.kubernetes.io/pod-index, which older versions lack.
kubeVersion: ">=1.28.0-0"
keywords: [kafka, streaming]
