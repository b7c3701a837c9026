#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "admin/backup/archive.hpp"
#include "admin/backup/batch_client.hpp"
#include "admin/copy/messages.hpp"
#include "admin/copy/session.hpp"
#include "admin/copy/timing.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::backup {

using copy::join_some;
using copy::name_of;

/// One thread's connections.
struct worker {
  archive& store;
  batch_client& cluster;
};

/// The things that the command gives to a backup or a restore.
struct surroundings {
  client::admin& admin;
  archive& store;
  /// Calls `job` for each index below `count`, on several threads, and stops at the first error.
  std::function<result<void>(std::size_t count, const std::function<result<void>(worker&, std::size_t)>& job)> run_each;
  timing time;
  /// Any thread may call these two.
  std::function<void(const std::string&)> note;
  std::function<void(std::uint64_t bytes)> count_copied;

  /// For the reader and the applier, with `copy::run_inline`.
  [[nodiscard]] copy::session session() const { return {admin, time}; }
  void note_all(const std::vector<std::string>& lines) const {
    for (const std::string& line : lines) note(line);
  }
  /// Waits for a call with several outcomes. If any has failed, the error names them and has the first one's code.
  template <typename Outcomes>
  [[nodiscard]] result<Outcomes> wait_for_all(async<Outcomes> call) const;
};

/// The first or the last offsets of partitions.
[[nodiscard]] result<client::outcomes<topic_partition, client::listed_offset>> list_offsets(
    const surroundings& with, const std::vector<topic_partition>& of, client::offset_spec which,
    client::isolation level = client::isolation::read_uncommitted);

template <typename Outcomes>
result<Outcomes> surroundings::wait_for_all(async<Outcomes> call) const {
  MOLDAU_TRY_ASSIGN(Outcomes all, time.wait(std::move(call)));
  errc code = errc::none;
  std::vector<std::string> messages;
  for (const auto& [key, outcome] : all) {
    if (outcome) continue;
    if (messages.empty()) code = outcome.error().code;
    if (messages.empty() || messages.back() != outcome.error().message) messages.push_back(outcome.error().message);
  }
  if (messages.empty()) return all;
  return fail(code, join_some(messages, "; "));
}

}  // namespace moldau::backup
