apiVersion: v2
name: mys3d
description: An S3-compatible object store that keeps its data when machines die
type: application
version: 0.14.0
appVersion: 0.14.0
kubeVersion: ">=1.25.0-0"
