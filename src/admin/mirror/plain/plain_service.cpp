#include "admin/mirror/plain/plain_service.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "admin/copy/messages.hpp"
#include "admin/mirror/filters.hpp"
#include "admin/mirror/plain/plain_copier.hpp"
#include "admin/mirror/plain/plain_start.hpp"
#include "admin/mirror/plain/plain_topics.hpp"
#include "admin/mirror/problems.hpp"
#include "admin/mirror/schemas.hpp"

namespace moldau::mirror {
namespace {

constexpr std::int64_t plain_poll_ms = 50;
/// A partition may fail because its topic is gone, so the topics are checked this often while one does.
constexpr std::chrono::seconds failing_refresh_interval(1);

/// Two mirrors in opposite directions would copy each other's copies for ever, under ever longer names. One round could
/// be a coincidence of names, so this takes two as the proof.
result<void> check_for_cycle(const topic_table& sources, const std::string& prefix) {
  if (prefix.empty()) return {};
  for (const auto& [name, topic] : sources) {
    for (std::size_t at = name.find(prefix); at != std::string::npos; at = name.find(prefix, at + 1)) {
      const std::string original = name.substr(at + prefix.size());
      if (!original.contains(prefix) || !sources.contains(original)) continue;
      return fail(errc::invalid_argument,
                  fmt::format("another mirror brings this mirror's copies back to the source, such as '{}'. Give each "
                              "mirror an --exclude for the other's copies",
                              name));
    }
  }
  return {};
}

class plain_service {
 public:
  plain_service(site& source, site& destination, service_options options, name_filter chosen)
      : source_(source),
        destination_(destination),
        options_(std::move(options)),
        plain_(*options_.plain),
        chosen_(std::move(chosen)),
        copies_(source, destination, plain_.prefix, options_.replication_factor, options_.note),
        store_(source, destination, plain_.group),
        copier_(source, plain_.fetch, options_.note) {}

  rt::task<result<void>> run() {
    auto done = co_await start();
    if (done) co_return co_await run_loops();
    co_await copier_.close();
    co_return done;
  }

 private:
  [[nodiscard]] rt::time_point now() const { return source_.world().now(); }

  [[nodiscard]] std::set<std::string> followed_topics() const {
    std::set<std::string> out;
    for (const auto& [name, copy] : copier_.partitions()) out.insert(name.topic);
    return out;
  }

  rt::task<result<void>> start() {
    MOLDAU_CO_TRY(copier_.open(plain_.producer));
    // A single run has no later round that would find the topics and records that an isolated broker hides.
    const auto list = options_.runs_once ? list_confirmed_topics : list_topics;
    MOLDAU_CO_TRY_ASSIGN(const topic_table sources, co_await list(source_, chosen_));
    MOLDAU_CO_TRY(co_await check_named_topics(source_, sources, options_.copied.topics));
    if (const auto visible = co_await check_hidden_topics(source_, chosen_, options_.note); !visible) {
      if (options_.runs_once) co_return visible;
      options_.note(visible.error().message);
    }
    if (options_.runs_once) {
      if (sources.empty()) co_return fail(errc::invalid_argument, "no topic of the source matches");
      std::set<std::string> names;
      for (const auto& [name, topic] : sources) {
        if (topic.failure) co_return fail(topic.failure->code, fmt::format("'{}': {}", name, topic.failure->message));
        names.insert(name);
      }
      MOLDAU_CO_TRY(co_await find_newest_leaders(source_, std::move(names)));
    }
    if (sources.empty()) options_.note("no topic of the source matches yet");
    if (!sources.empty()) co_await report_unmatched_filters(source_, options_.copied, options_.note);
    co_return co_await add_topics(sources, true);
  }

  rt::task<result<void>> check_schemas(const topic_table& sources, bool is_first) {
    if (source_.id() == destination_.id()) co_return result<void>();
    const bool are_copied = sources.contains(std::string(copy::registry_topic)) && plain_.prefix.empty();
    const auto warnings = co_await schemas_.run(source_, destination_, are_copied);
    for (const std::string& line : warnings) {
      if (!outcome_ && schema_warnings_.insert(line).second) options_.note(line);
    }
    if (warnings.empty() || !are_copied || !is_first || !plain_.restarts) co_return result<void>();
    co_return fail(errc::invalid_argument,
                   "--restart would mix the source's schemas with the destination's own. Add --exclude _schemas");
  }

  rt::task<result<void>> add_topics(topic_table sources, bool is_first) {
    MOLDAU_CO_TRY(check_for_cycle(sources, plain_.prefix));
    MOLDAU_CO_TRY(co_await check_schemas(sources, is_first));
    std::erase_if(sources, [](const auto& topic) { return topic.second.partitions == 0; });
    MOLDAU_CO_TRY_ASSIGN(const copy_ids ids, co_await copies_.prepare(sources, followed_topics()));
    co_return co_await start_plain_partitions(source_, destination_, sources, ids, options_, is_first, store_, copier_);
  }

  /// Drops the topics that the source has deleted, and adds new topics and partitions.
  rt::task<result<void>> refresh_topics() {
    for (site* one : {&source_, &destination_}) MOLDAU_CO_TRY(co_await one->identify());
    MOLDAU_CO_TRY_ASSIGN(topic_table sources, co_await list_topics(source_, chosen_));
    const std::set<std::string> followed = followed_topics();
    std::vector<std::string> deleted;
    for (const std::string& name : followed) {
      const topic_id id = copier_.partitions().at({name, partition_id(0)})->source_id;
      if (!sources.contains(name) || are_different_topics(sources.at(name).id, id)) deleted.push_back(name);
    }
    // A broker with outdated metadata may not know a topic yet.
    if (!deleted.empty()) MOLDAU_CO_TRY(co_await confirm_topics(source_, chosen_, sources));
    for (const std::string& name : deleted) {
      const std::string finding = fmt::format("the source has deleted topic '{}'", name);
      const bool is_needed = sources.contains(name) || std::ranges::count(options_.copied.topics, name) > 0;
      if (options_.runs_once && is_needed) co_return fail(errc::not_found, "the copy is incomplete: " + finding);
      options_.note(finding);
      for (auto at = copier_.partitions().lower_bound({name, partition_id(0)});
           at != copier_.partitions().end() && at->first.topic == name; ++at)
        written_.forget({plain_.prefix + name, at->first.partition});
      copier_.drop_topic(name);
    }
    if (options_.runs_once) co_return result<void>();
    co_return co_await add_topics(std::move(sources), false);
  }

  /// Fails only if another mirror uses the group. After any other failure, the copies themselves show the position.
  rt::task<result<void>> commit() {
    const std::int64_t now_ns = std::chrono::nanoseconds(now().time_since_epoch()).count();
    resume_points due = copier_.reached();
    std::erase_if(due, [&](const auto& one) { return !written_.is_due(one.first, one.second, now_ns); });
    const auto done = co_await store_.write(due);
    if (!done && done.error().code == errc::fenced_instance_id) co_return done;
    if (!done) options_.note("the positions couldn't be saved: " + done.error().message);
    if (done) {
      for (const auto& [target, point] : due) written_.wrote(target, point, now_ns);
    }
    co_return result<void>();
  }

  [[nodiscard]] bool is_refresh_due(rt::duration since_last) const {
    if (since_last >= interval(options_.refresh_interval_ms)) return true;
    return since_last >= failing_refresh_interval && std::ranges::any_of(copier_.partitions(), [](const auto& one) {
             return one.second->is_active() && one.second->is_failing();
           });
  }

  [[nodiscard]] static rt::duration interval(std::int64_t ms) {
    constexpr std::int64_t ten_years_ms = 315'360'000'000;
    return std::chrono::milliseconds(std::min(ms, ten_years_ms));
  }

  /// One loop does both, because both use the resume store.
  rt::task<void> commit_and_refresh() {
    rt::time_point committed_at = now();
    rt::time_point refreshed_at = now();
    while (co_await source_.sleep_ms(plain_poll_ms)) {
      if (now() - committed_at >= interval(options_.commit_interval_ms)) {
        if (auto done = co_await commit(); !done) co_return end_with(std::move(done));
        committed_at = now();
      }
      if (outcome_ || !is_refresh_due(now() - refreshed_at)) continue;
      auto done = co_await refresh_topics();
      if (outcome_) co_return;
      if (!done && (!client::may_retry(done.error().code) || done.error().code == errc::inconsistent_cluster_id))
        co_return end_with(std::move(done));
      update_problem(problems_, "topics", done, options_.note);
      refreshed_at = now();
    }
  }

  /// A leader that is cut off from its cluster still responds, without new records.
  rt::task<void> follow_leaders() {
    while (co_await source_.cluster()->nap(interval(options_.refresh_interval_ms))) {
      const auto found = co_await find_newest_leaders(source_, followed_topics());
      if (!outcome_) update_problem(problems_, "brokers", found, options_.note);
    }
  }

  void end_with(result<void> outcome) {
    if (!outcome_) outcome_ = std::move(outcome);
  }

  /// A single run ends once each partition is copied, or has been stuck for the client's timeout.
  void check_single_run() {
    const rt::duration timeout = interval(source_.cluster()->options().api_timeout_ms);
    std::vector<std::string> stuck;
    for (const auto& [name, copy] : copier_.partitions()) {
      if (!copy->is_active()) continue;
      if (const auto blocker = copy->find_blocker(timeout, now())) {
        stuck.push_back(*blocker);
      } else if (const auto failure = copy->find_lasting_failure(timeout, now())) {
        stuck.push_back(fmt::format("{}: {}", copy::name_of(name), *failure));
      } else {
        return;
      }
    }
    if (stuck.empty()) return end_with({});
    end_with(fail_as_incomplete(stuck));
  }

  rt::task<result<void>> run_loops() {
    rt::gate loops;
    loops.spawn(copier_.run_lanes());
    loops.spawn(commit_and_refresh());
    loops.spawn(follow_leaders());
    while (true) {
      const bool is_stopping = options_.should_stop();
      if (plain_.on_progress) plain_.on_progress(copier_.count());
      if (const auto failure = copier_.failure()) end_with(std::unexpected(*failure));
      if (options_.runs_once) check_single_run();
      if (is_stopping || outcome_) break;
      co_await source_.sleep_ms(plain_poll_ms);
    }
    end_with(options_.runs_once ? fail(errc::cancelled, "it was stopped before the copy was complete")
                                : result<void>());
    source_.close();
    rt::gate waiting;
    waiting.spawn(purge_on_request());
    co_await loops.drained();
    co_await copier_.close();
    is_flushed_ = true;
    const auto committed = co_await commit();
    co_await waiting.drained();
    plain_.on_end(copier_.count());
    if (has_given_up_ && !*outcome_) co_return *outcome_;
    if (has_given_up_ && !options_.runs_once) co_return result<void>();
    MOLDAU_CO_TRY(committed);
    if (const auto failure = copier_.failure()) co_return std::unexpected(*failure);
    co_return *outcome_;
  }

  rt::task<void> purge_on_request() {
    while (!is_flushed_) {
      has_given_up_ = has_given_up_ || plain_.should_give_up();
      // Repeated, because a lane that has waited for memory sends the rest of its batch.
      if (has_given_up_) copier_.purge();
      co_await source_.world().sleep_for(std::chrono::milliseconds(plain_poll_ms));
    }
  }

  site& source_;
  site& destination_;
  service_options options_;
  const plain_options& plain_;
  name_filter chosen_;
  plain_copies copies_;
  resume_store store_;
  written_points written_;
  plain_copier copier_;
  schema_check schemas_;
  std::set<std::string> schema_warnings_;
  std::map<std::string, std::string> problems_;
  /// Set when the service is to end.
  std::optional<result<void>> outcome_;
  bool is_flushed_ = false;
  bool has_given_up_ = false;
};

}  // namespace

rt::task<result<void>> run_plain_service(site& source, site& destination, service_options options) {
  MOLDAU_CO_TRY_ASSIGN(name_filter chosen, name_filter::make_preferring_names(options.copied));
  if (source.id() == destination.id()) {
    if (options.plain->prefix.empty()) {
      co_return fail(
          errc::invalid_argument,
          fmt::format("source and destination are the same cluster ({}): the copies need a --prefix", source.id()));
    }
    // A copy must not be copied again.
    chosen.exclude_prefix(options.plain->prefix);
  }
  plain_service service(source, destination, std::move(options), std::move(chosen));
  co_return co_await service.run();
}

}  // namespace moldau::mirror
