#pragma once

#include <atomic>
#include <filesystem>
#include <mutex>
#include <thread>

#include "moldau/client/io_thread.hpp"
#include "planned_queries.hpp"
#include "sql/records/view_header.hpp"
#include "sql/views/durable/committer.hpp"

namespace moldau::views::test {

enum class kill_point : std::uint8_t { none, before_commit, before_cut };

/// A cut, and the end that the view's topic had at that moment.
struct announced_cut {
  views::cut cut;
  offset end;
};

/// The parts that the views of one chain share. They outlive those views.
struct chain_setting {
  const random_chain& chain;
  planned_queries& queries;
  testing::fake_broker& cluster;
  client::client_options clients;
  std::filesystem::path folder;
};

/// A view on a thread, which starts again after a kill. It has the loop, the committer and the store of a real one.
class running_view final : private destination {
 public:
  /// With `has_little_memory`, the view often commits between two cuts.
  running_view(const chain_setting& setting, const chain_view& view, bool has_little_memory)
      : setting_(setting), view_(view), has_little_memory_(has_little_memory) {
    resume();
  }

  void resume() {
    thread_ = std::jthread([this](const std::stop_token& stop) { run_until_stopped(stop); });
  }
  void pause() { thread_ = {}; }
  /// The view dies when it next reaches this point.
  void kill(kill_point at, bool loses_files) {
    loses_files_ = loses_files;
    kill_point_ = at;
  }
  void change_query() {
    pause();
    version_ = 2;
    resume();
  }

  [[nodiscard]] std::int64_t caught_up_ms() const { return caught_up_ms_; }
  [[nodiscard]] bool has_failed() const { return has_failed_; }

  // These may be read only during a pause.
  std::vector<announced_cut> cuts;
  std::string log;
  int kills = 0;
  int partial_commits = 0;

 private:
  void run_until_stopped(const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      const result<void> done = run_once(stop);
      if (std::exchange(is_dead_, false)) {
        ++kills;
        if (loses_files_) std::filesystem::remove_all(setting_.folder / view_.name);
      } else if (!done && done.error().code != errc::cancelled) {
        log += done.error().message + "\n";
        has_failed_ = true;
        return;
      }
    }
  }

  /// As a start in view_start.cpp, but without planning.
  result<void> run_once(const std::stop_token& stop) {
    const auto warn = [this](std::string_view line) { log += fmt::format("{}\n", line); };
    const durable_options options{.name = view_.name,
                                  .query = {},
                                  .state_bytes_max = std::uint64_t{1} << 30U,
                                  .loop = {.consumer = {.client = setting_.clients},
                                           .steady_ms = now_ms<std::chrono::steady_clock>,
                                           .wall_ms = wall_ms,
                                           .stop = stop,
                                           .warn = warn,
                                           .name = view_.name},
                                  .report = [](const view_report&) {},
                                  .warn = warn};
    const std::string state_topic = sql::view_state_topic(view_.name);
    MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(setting_.clients));
    sql::read_context reads({.consumer = options.loop.consumer, .wall_ms = wall_ms}, stop);
    MOLDAU_TRY_ASSIGN(client::producer producer,
                      client::producer::make({.client = setting_.clients, .transactional_id = view_.name}));
    if (const auto fenced = producer.init_transactions().get(); !fenced)
      return std::unexpected(classify_transaction_error(fenced.error()));
    MOLDAU_TRY_ASSIGN(auto stored, read_stored_view(reads, admin, view_.name, client::isolation::read_uncommitted));
    const bool is_new = !stored || stored->definition.revision < version_;
    if (is_new) {
      MOLDAU_TRY_ASSIGN(stored, define(admin, stored));
    }
    MOLDAU_TRY_ASSIGN(const sql::view_status last, sql::read_view_status(reads, admin, view_.name));
    MOLDAU_TRY_ASSIGN(client::producer of_status, client::producer::make({.client = setting_.clients, .linger_ms = 0}));
    status_writer status(std::move(of_status), state_topic, last);
    MOLDAU_TRY_ASSIGN(const auto described, describe_topic(admin, state_topic));
    MOLDAU_TRY_ASSIGN(const sql::offset_range changelog, list_range(admin, {state_topic, changelog_partition}));
    local_store store({(setting_.folder / view_.name).string(), std::size_t{16} << 20U, warn, wall_ms});
    MOLDAU_TRY(store.restore(reads, {changelog, described.value().id, 86'400'000}, [] {}));
    prefixed_state rows(store, operator_prefix(stored->progress.generation));
    const auto flow = setting_.queries.borrow(stored->definition.plan, rows);
    committer output({options, stored->definition, stored->previous.get(), admin, producer, reads, store, status},
                     make_header(), described->id, stored->progress);
    output_ = &output;
    MOLDAU_TRY(output.begin(is_new));
    MOLDAU_TRY(run_view_loop(stored->definition, stored->progress, *flow->operators, *this, admin, options.loop));
    return is_dead_ ? result<void>() : output.finish();
  }

  result<stored_view> define(client::admin& admin, const std::optional<stored_view>& before) const {
    MOLDAU_TRY_ASSIGN(const definition made, setting_.queries.define(setting_.chain, view_, version_, admin));
    stored_view out{made, initial_progress(made)};
    MOLDAU_TRY_ASSIGN(const auto topic, describe_topic(admin, view_.name));
    out.progress.result_topic = topic.value().id;
    if (!before) return out;
    out.progress.generation = out.progress.last_generation = before->progress.last_generation + 1;
    if (before->progress.is_loaded) out.previous = std::make_shared<stored_view>(*before);
    return out;
  }

  [[nodiscard]] std::string make_header() const {
    const connect::schema number = connect::schema::int64().optional();
    const connect::schema key = connect::schema::structure().field("k", number);
    records::view_types types{.name = view_.name, .value = key.field("v", number).field("t", number)};
    if (setting_.chain.has_key(view_.name))
      types.key =
          view_.form == form::filter ? connect::schema::structure().field("_id", connect::schema::string()) : key;
    return records::write_view_header(types);
  }

  [[nodiscard]] result<void> check_alive() const {
    return is_dead_ ? fail(errc::network_exception, "killed") : result<void>();
  }
  void die_at(kill_point here) { is_dead_ = is_dead_ || kill_point_.compare_exchange_strong(here, kill_point::none); }

  result<void> write(std::vector<result_change> changes) override {
    MOLDAU_TRY(check_alive());
    return output_->write(std::move(changes));
  }
  result<void> hold(std::vector<result_change> changes) override {
    MOLDAU_TRY(check_alive());
    return output_->hold(std::move(changes));
  }
  result<void> check_skipping(const bad_record& bad) const override { return output_->check_skipping(bad); }
  result<void> skip(const bad_record& bad) override { return output_->skip(bad); }
  result<void> commit(const progress& reached) override {
    die_at(kill_point::before_commit);
    MOLDAU_TRY(check_alive());
    partial_commits += reached.is_loaded && reached.is_partial ? 1 : 0;
    has_new_commit_ = true;
    return output_->commit(reached);
  }
  void announce(const cut& reached) override {
    if (is_dead_) return;
    cuts.push_back({reached, setting_.cluster.end_offset({view_.name, partition_id(0)})});
    if (std::exchange(has_new_commit_, false)) die_at(kill_point::before_cut);
    if (is_dead_) return;
    output_->announce(reached);
    caught_up_ms_ = reached.caught_up_ms;
  }
  bool is_full() const override { return has_little_memory_ && ++memory_checks_ % 7 == 0; }
  result<void> observe(const progress& reached, std::uint64_t records_read) override {
    MOLDAU_TRY(check_alive());
    return output_->observe(reached, records_read);
  }

  const chain_setting& setting_;
  const chain_view& view_;
  bool has_little_memory_;
  int version_ = 1;
  committer* output_ = nullptr;
  bool is_dead_ = false;
  bool has_new_commit_ = false;
  mutable int memory_checks_ = 0;
  std::atomic<kill_point> kill_point_ = kill_point::none;
  std::atomic<bool> loses_files_ = false;
  std::atomic<std::int64_t> caught_up_ms_ = 0;
  std::atomic<bool> has_failed_ = false;
  std::jthread thread_;
};

}  // namespace moldau::views::test
