#pragma once

#include <fmt/format.h>

#include <array>
#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "server/storage/log_manager.hpp"
#include "server/storage/tests/rig.hpp"

namespace moldau::storage::tests {

inline constexpr int journaled_logs = 3;
inline constexpr std::string_view first_lane = "/data/.moldau-journal-0";

/// A log manager with a small journal and three replicated logs.
class journal_rig {
 public:
  explicit journal_rig(std::uint64_t seed = 1, unsigned cores = 1)
      : simulator(seed, sim::calm()), host(simulator.add_host("broker", cores)) {
    options.storage.journal_bytes = 64U << 10U;
    options.is_replicated = [](const topic_id&, partition_id) { return true; };
    options.on_directory_failed = [this](const std::string&, const error&) { has_failed = true; };
  }
  journal_rig(const journal_rig&) = delete;
  journal_rig& operator=(const journal_rig&) = delete;
  ~journal_rig() { host.kill(); }

  void start() {
    manager = std::make_unique<log_manager>(host.core(0), options);
    const auto loaded = simulator.run(host, manager->load());
    ASSERT_TRUE(loaded) << loaded.error().message;
    for (int p = 0; p < journaled_logs; ++p)
      ASSERT_TRUE(simulator.run(host, manager->create("t", partition_id(p), id)));
  }
  /// Starts, and writes until every log uses the journal.
  void start_journaling() {
    start();
    for (int round = 0; round < 4; ++round) {
      for (int p = 0; p < journaled_logs; ++p) append(p, "warm");
      simulator.run_for(std::chrono::milliseconds(100));
    }
  }
  void end_process(const sim::power_cut& how) {
    if (host.running()) host.crash(how);
    manager.reset();
    host.restart();
  }
  void restart(const sim::power_cut& how = sim::power_cut::lose_all()) {
    end_process(how);
    start();
  }

  [[nodiscard]] unsigned core(int p) const { return manager->logs().at({id, partition_id(p)}).core; }
  [[nodiscard]] log& at(int p) const { return *manager->find(core(p), {id, partition_id(p)}); }
  [[nodiscard]] const sync_group::statistics& stats() const { return manager->core(0).sync[0]->stats(); }

  rt::task<result<void>> write(int p, std::string value) {
    const shared_bytes batch = one_record(std::move(value));
    MOLDAU_CO_TRY_ASSIGN(const append_info info, at(p).append_as_leader(batch, leader_epoch(0)));
    const std::string bytes(as_text(batch));
    MOLDAU_CO_TRY(co_await at(p).await_synced(info.last_offset + 1));
    acknowledged.at(p) += bytes;
    co_return result<void>{};
  }
  void append(int p, std::string value) { ASSERT_TRUE(simulator.run(host, write(p, std::move(value)), core(p))); }

  /// The bytes of all segments of a log.
  [[nodiscard]] std::string stored(int p) const {
    std::string out;
    for (const std::string& path : host.disk().files()) {
      if (path.starts_with(fmt::format("data/t-{}/", p)) && path.ends_with(".log"))
        out += *host.disk().content_of(path);
    }
    return out;
  }
  [[nodiscard]] std::vector<std::string> journal_files() const {
    auto out = host.disk().files();
    std::erase_if(out, [](const std::string& path) { return !path.contains(".moldau-journal"); });
    return out;
  }
  /// Flips a bit in the journal, at `distance` from where `text` begins.
  void damage_journal(std::string_view text, std::ptrdiff_t distance = 0) {
    const std::size_t found = host.disk().content_of(first_lane)->find(text);
    ASSERT_NE(found, std::string::npos);
    ASSERT_TRUE(host.disk().corrupt(first_lane, found + distance));
  }
  static std::string first_segment(int p) { return fmt::format("/data/t-{}/00000000000000000000.log", p); }

  sim::simulator simulator;
  sim::host& host;
  manager_options options{.directories = {"/data"}, .acks_synced = true};
  topic_id id = *uuid::parse("AAAAAAAAAAAAAAAAAAAAAg");
  std::unique_ptr<log_manager> manager;
  std::array<std::string, journaled_logs> acknowledged;
  bool has_failed = false;
};

}  // namespace moldau::storage::tests
