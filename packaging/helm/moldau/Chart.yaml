apiVersion: v2
name: moldau
description: Apache Kafka's ecosystem in native C++. Brokers, Connect workers and a web console.
type: application
# Both are the release of src/core/base/release.hpp; a test compares them.
version: 0.8.0
appVersion: "0.8.0"
kubeVersion: ">=1.27.0-0"
keywords: [kafka, streaming]
