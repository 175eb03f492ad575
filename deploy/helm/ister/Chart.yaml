apiVersion: v2
name: ister
description: Ister, a message broker that speaks the Kafka protocol and scales by one changed number
type: application
version: 0.6.0
appVersion: "0.6.0"
kubeVersion: ">=1.27.0-0"
home: https://github.com/ister-mq/ister
keywords: [kafka, broker, messaging, streaming]
