#pragma once

#include <cstddef>
#include <map>
#include <string_view>
#include <vector>

#include "admin/copy/log/last_batch.hpp"
#include "admin/copy/log/log_reader.hpp"
#include "admin/copy/log/requests.hpp"
#include "admin/mirror/site.hpp"

/// Requests to partitions' leaders. Each gives an outcome for every partition.
namespace moldau::mirror {

using client::persistence;
using copy::begin_append;
using copy::log_tail;
template <typename T>
using partition_outcomes = client::outcomes<topic_partition, T>;

[[nodiscard]] std::vector<topic_partition> partitions_of(const std::string& topic, std::size_t count);

constexpr std::string_view open_transaction_advice =
    "If it doesn't end, run 'moldau transaction list' and 'moldau transaction find-hanging' against the source";

/// The start offsets or the high watermarks. With `read_committed`, the last stable offsets replace the latter.
[[nodiscard]] rt::task<partition_outcomes<offset>> list_offsets(
    site& at, std::vector<topic_partition> of, client::offset_spec which, persistence how,
    client::isolation level = client::isolation::read_uncommitted);
/// The same for one partition, with retries.
[[nodiscard]] rt::task<result<offset>> find_offset(site& at, topic_partition of, client::offset_spec which);
/// The ranges up to the high watermarks, with the last batches as `fingerprint::of_copy` sees them.
[[nodiscard]] rt::task<partition_outcomes<log_tail>> read_tails(site& at, std::vector<topic_partition> of,
                                                                persistence how);

/// Returns once the appends are committed. Errors: `offset_out_of_range` if the log doesn't end where it was expected
/// to; `policy_violation` if the site doesn't own the topic.
[[nodiscard]] rt::task<partition_outcomes<void>> append_batches(site& to, std::map<topic_partition, bytes_view> appends,
                                                                persistence how);
/// Appends nothing. The leader checks the owner and the end all the same, and waits until that end is committed.
[[nodiscard]] rt::task<partition_outcomes<void>> probe_leaders(site& at, std::map<topic_partition, offset> ends);

/// A partition of a site. With `read_uncommitted`, it also has the records of open and aborted transactions.
class site_log final : public copy::log_reader {
 public:
  site_log(site& at, topic_partition of, client::isolation level = client::isolation::read_committed)
      : log_reader(std::move(of)), site_(at), level_(level) {}

  rt::task<result<offset>> find_start() override {
    return find_offset(site_, partition(), client::offset_spec::earliest());
  }
  rt::task<result<offset>> find_end() override {
    return find_offset(site_, partition(), client::offset_spec::latest());
  }
  rt::task<result<copy::fetched_batches>> fetch(offset from, offset until) override;
  [[nodiscard]] error named(const error& why) const override { return site_.named(why); }

 private:
  site& site_;
  client::isolation level_;
};

}  // namespace moldau::mirror
