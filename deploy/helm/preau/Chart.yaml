apiVersion: v2
name: preau
description: Nodes that share a budget of user sessions, and gates that queue a portal's users
type: application
version: 0.7.0
appVersion: 0.7.0
# Nodes read their ids from the pods' index label.
kubeVersion: ">=1.28.0-0"
