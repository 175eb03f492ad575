# A broker ends because it was removed, after the last step.
apiVersion: scenario/v1
topics: {orders: {partitions: 1}}
cluster: {brokers: 4}
steps:
  - admin: cluster decommission newest
