# A view that survives its process: state in RocksDB with a changelog, and commits in transactions.
moldau_library(views_durable DEPS views_runner streams COLD committer_upkeep view_start view_topics)
