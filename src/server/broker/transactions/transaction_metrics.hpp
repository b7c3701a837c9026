#pragma once

#include <memory>

#include "core/base/metrics.hpp"

namespace moldau::broker {

/// One core's part of the metrics of transactions. Every name is in docs/guide/metrics.md.
struct transaction_metrics {
  explicit transaction_metrics(base::metrics& in)
      : open(in.make_gauge("moldau_transactions_open", "Transactions coordinated here that aren't complete")),
        committed(in.make_counter("moldau_transactions_committed_total", "Transactions committed")),
        aborted(in.make_counter("moldau_transactions_aborted_total", "Transactions aborted, for any reason")),
        timed_out(in.make_counter("moldau_transactions_timed_out_total", "Transactions aborted by their timeout")),
        pending_markers(in.make_gauge("moldau_transaction_markers_pending", "Markers that have yet to be written")),
        late_partitions(in.make_gauge("kafka_server_replicamanager_partitionswithlatetransactionscount",
                                      "Partitions led here with a hanging transaction")),
        refused_writes(in.make_counter("moldau_transaction_verification_failures_total",
                                       "Transactional writes that failed their verification")) {}

  std::unique_ptr<base::gauge> open;
  std::unique_ptr<base::counter> committed;
  std::unique_ptr<base::counter> aborted;
  std::unique_ptr<base::counter> timed_out;
  std::unique_ptr<base::gauge> pending_markers;
  std::unique_ptr<base::gauge> late_partitions;
  std::unique_ptr<base::counter> refused_writes;
};

}  // namespace moldau::broker
