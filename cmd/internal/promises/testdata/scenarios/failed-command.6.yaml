# A step that does not do its work.
apiVersion: scenario/v1
topics: {orders: {partitions: 1}}
steps:
  - admin: topics describe missing
