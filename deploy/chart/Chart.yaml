apiVersion: v2
name: tidings
description: Self-hosted notifications. Every accepted notification gets a recorded outcome.
type: application
version: 2.0.0
appVersion: 2.0.0
# The pause before SIGTERM (`lifecycle.preStop.sleep`) is on by default from here on.
kubeVersion: ">=1.30.0-0"
