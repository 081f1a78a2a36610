apiVersion: v2
name: weir
description: A Kafka-compatible cluster that balances itself
type: application
# Both are the version of base/version.h.
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.27.0-0"
keywords: [kafka, streaming]
