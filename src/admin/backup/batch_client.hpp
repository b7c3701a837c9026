#pragma once

#include <memory>
#include <string>
#include <vector>

#include "admin/backup/rights_probe.hpp"
#include "admin/copy/log/batches.hpp"
#include "admin/copy/survey/topic_survey.hpp"
#include "admin/copy/timing.hpp"
#include "moldau/client/options.hpp"
#include "moldau/core/topic_partition.hpp"

namespace moldau::backup {

using copy::fetched_batches;
using copy::read_position;
using copy::timing;
using copy::topic_survey;

/// Reads and writes whole batches. Calls block, follow the leader, and retry within `api_timeout_ms`.
class batch_client {
 public:
  batch_client(client::client_options options, timing time);
  batch_client(const batch_client&) = delete;
  batch_client& operator=(const batch_client&) = delete;
  ~batch_client();

  /// With `read_committed`. It returns at least one batch, unless `may_be_at_end`. Errors: `offset_out_of_range`;
  /// `unknown_topic_or_partition` if `topic` is given, and the leader that was found is that of another topic.
  [[nodiscard]] result<fetched_batches> fetch(const topic_partition& from, offset at, std::int32_t max_bytes,
                                              topic_id topic = {}, bool may_be_at_end = false);
  /// As wire/restored_batches.hpp says, after `clear_delete_horizons`.
  /// Errors: `offset_out_of_range` if the log doesn't end at `expected_end`.
  [[nodiscard]] result<void> append(const topic_partition& to, offset expected_end, bytes_view batches);
  /// Requests the metadata from every broker.
  [[nodiscard]] result<topic_survey> survey_topics();
  [[nodiscard]] result<probed_rights> probe_rights(std::vector<std::string> topics, std::vector<std::string> groups);
  /// As copy/survey/current_settings.hpp says.
  [[nodiscard]] result<std::vector<client::acl_binding>> describe_acls();
  [[nodiscard]] result<client::outcomes<std::string, std::vector<client::config_entry>>> describe_settings(
      std::vector<std::string> topics);

 private:
  struct state;
  std::unique_ptr<state> state_;
};

}  // namespace moldau::backup
