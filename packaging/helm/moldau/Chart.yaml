apiVersion: v2
name: moldau
description: Apache Kafka's ecosystem in native C++. Brokers, Connect workers and a web console.
type: application
version: 0.1.0
kubeVersion: ">=1.27.0-0"
keywords: [kafka, streaming]
