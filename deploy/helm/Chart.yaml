apiVersion: v2
name: ottla
description: A durable and secure cluster of Ottla, an independent implementation of Apache Kafka in Python
type: application
version: 0.3.0
appVersion: "0.3.0"
kubeVersion: ">=1.28.0-0"
keywords: [kafka, streaming]
