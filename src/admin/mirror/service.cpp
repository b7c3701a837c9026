#include "admin/mirror/service.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "admin/copy/messages.hpp"
#include "admin/mirror/acls.hpp"
#include "admin/mirror/checkpoints.hpp"
#include "admin/mirror/filters.hpp"
#include "admin/mirror/lost_state.hpp"
#include "admin/mirror/metrics.hpp"
#include "admin/mirror/plain/plain_service.hpp"
#include "admin/mirror/problems.hpp"
#include "admin/mirror/records/copier.hpp"
#include "admin/mirror/schemas.hpp"
#include "admin/mirror/state_log.hpp"
#include "admin/mirror/topic_follower.hpp"
#include "core/base/hosts.hpp"
#include "core/base/metrics.hpp"
#include "core/http/host_check.hpp"
#include "core/http/server.hpp"

namespace moldau::mirror {
namespace {

constexpr std::int64_t service_poll_ms = 100;
constexpr std::int64_t new_topic_poll_ms = 300;
constexpr std::int64_t key_check_poll_ms = 1000;
/// After this time without a checkpoint, the start offsets follow anyway, or the destination's disks would fill up.
constexpr std::chrono::minutes trim_delay_max(15);
constexpr std::string_view topic_subject = "topic ";

http::server::options metrics_server_options(const service_options& given) {
  http::server::options out;
  if (given.metrics_listener && base::is_loopback(given.metrics_listener->host))
    out.check_access = http::refuse_other_hosts({});
  return out;
}

class mirror_service {
 public:
  mirror_service(site& source, site& destination, service_options options, name_filter chosen,
                 name_filter chosen_groups)
      : source_(source),
        destination_(destination),
        options_(std::move(options)),
        log_(destination),
        copier_(source, destination, options_.bytes_per_second, options_.has_strict_history, options_.note),
        follower_(source, destination, log_, copier_,
                  {std::move(chosen), options_.copied.topics, options_.replication_factor}, options_.note),
        acls_(source, destination, log_, note_once()),
        server_(source.world(), metrics_server_options(options_)),
        checkpoints_(source, destination, options_, std::move(chosen_groups), log_, copier_, link_,
                     {.set_problem = [this](const std::string& subject,
                                            const result<void>& outcome) { set_problem(subject, outcome); },
                      .report = [this] { return report(); },
                      .await_topics = [this] { return await_topics(); },
                      .note_once = note_once()}) {}

  rt::task<result<void>> run() {
    auto done = co_await start();
    if (done) done = co_await run_loops();
    if (is_listening_) co_await server_.stop();
    if (!done && done.error().code == errc::cancelled && !options_.runs_once) {
      options_.note(done.error().message);
      co_return result<void>();
    }
    co_return done;
  }

 private:
  [[nodiscard]] note_sink note_once() {
    return [this](const std::string& line) {
      if (noted_.insert(line).second) options_.note(line);
    };
  }

  rt::task<result<void>> start() {
    // Before the claim, which ends another mirror.
    if (options_.metrics_listener) MOLDAU_CO_TRY(listen(*options_.metrics_listener));
    MOLDAU_CO_TRY(co_await log_.create());
    MOLDAU_CO_TRY(co_await log_.catch_up());
    MOLDAU_CO_TRY_ASSIGN(const bool is_next_wave, co_await adds_topics_to_promotion());
    acl_set unexplained;
    if (!log_.state().links.contains(source_.id())) {
      MOLDAU_CO_TRY_ASSIGN(unexplained,
                           co_await recover_lost_state(source_, destination_, log_, options_.copied, options_.note));
    }
    MOLDAU_CO_TRY(co_await log_.write([&](const stored_state& state, state_changes& changes) -> result<void> {
      if (!is_next_wave) MOLDAU_TRY(check_link(state, false));
      const auto before = state.links.find(source_.id());
      link_ = {.owner = destination_.owner(), .copied = options_.copied, .reported_ms = source_.world().wall_ms()};
      link_.report_interval_ms = options_.commit_interval_ms;
      if (before != state.links.end()) {
        link_.offsets_ms = before->second.offsets_ms;
        link_.is_way_back = before->second.is_way_back;
        link_.inherited = before->second.inherited;
        if (!before->second.is_promoted) link_.passed_partitions = before->second.passed_partitions;
      }
      link_.unexplained_acls = before != state.links.end() ? before->second.unexplained_acls : unexplained;
      if (is_next_wave && state.copied_acls.contains(source_.id()))
        hand_over_acls(state.copied_acls.at(source_.id()), source_.id(), state, changes);
      changes.set_link(source_.id(), link_);
      return {};
    }));
    log_.set_guard([this](const stored_state& state) {
      auto allowed = check_link(state, true);
      if (!allowed) end_with(allowed);
      return allowed;
    });
    if (options_.copied.has_acls) {
      // A failure to describe the topics is the first round's to report.
      const auto sources = co_await describe_topics(source_, follower_.chosen());
      result<void> copied;
      if (sources) copied = co_await follow_acls(*sources);
      if (!copied && !client::may_retry(copied.error().code)) {
        co_return fail(copied.error().code,
                       fmt::format("the ACLs can't be copied: {}. --no-acls leaves them out", copied.error().message));
      }
    }
    options_.note(fmt::format("mirroring the cluster {} into the cluster {}", source_.id(), destination_.id()));
    co_return result<void>();
  }

  /// Whether all was promoted, and this mirror has a topic to move that the promoted one hadn't chosen or named. A
  /// mirror that is only restarted has none.
  rt::task<result<bool>> adds_topics_to_promotion() {
    const auto link = log_.state().links.find(source_.id());
    if (link == log_.state().links.end() || !link->second.is_promoted) co_return false;
    const scope earlier = link->second.copied;
    const scope& now = options_.copied;
    if (now.topics == earlier.topics && now.patterns == earlier.patterns && now.excluded == earlier.excluded)
      co_return false;
    MOLDAU_CO_TRY_ASSIGN(const name_filter chosen_earlier, name_filter::make(earlier));
    MOLDAU_CO_TRY_ASSIGN(const topic_table sources, co_await describe_topics(source_, follower_.chosen()));
    for (const auto& [name, topic] : sources) {
      if (log_.state().is_promoted(name, source_.id()) || topic.mirrors(destination_.id())) continue;
      MOLDAU_CO_TRY_ASSIGN(const bool was_chosen, chosen_earlier.includes(name));
      if (!was_chosen || std::ranges::count(now.topics, name) > std::ranges::count(earlier.topics, name))
        co_return true;
    }
    co_return false;
  }

  rt::task<result<void>> follow_acls(const topic_table& sources) {
    return acls_.copy(link_, sources, options_.runs_once ? persistence::until_timeout : persistence::once);
  }

  rt::task<void> check_schemas() {
    set_problem("schemas", co_await check_late_schemas(source_, destination_, log_.state()));
    std::vector<std::string> warnings;
    if (!mirrors_schemas(link_)) warnings = co_await schemas_.run(source_, destination_);
    if (outcome_) co_return;
    link_.schema_warnings = std::move(warnings);
    for (const std::string& line : link_.schema_warnings) note_once()(line);
  }

  rt::task<void> prune_unexplained_acls() {
    if (link_.unexplained_acls.empty()) co_return;
    note_once()(*link_.describe_unexplained_acls());
    const auto present = co_await destination_.wait(destination_.admin().describe_acls());
    if (present)
      std::erase_if(link_.unexplained_acls, [&](const auto& one) { return std::ranges::count(*present, one) == 0; });
  }

  result<void> listen(const rt::endpoint& at) {
    server_.route(http::method::get, "/metrics", [this](const http::request&) { return serve_metrics(); });
    const auto opened = server_.listen(at);
    is_listening_ = opened.has_value();
    if (opened) return {};
    return fail(opened.error().code,
                fmt::format("the metrics can't be served on {}: {}", at.to_string(), opened.error().message));
  }

  rt::task<http::response> serve_metrics() const {
    co_return http::response{.content_type = std::string(base::metrics::content_type),
                             .body = format_metrics(copier_, link_, source_.world().wall_ms())};
  }

  [[nodiscard]] result<void> check_link(const stored_state& state, bool must_own) const {
    const auto link = state.links.find(source_.id());
    if (link == state.links.end()) return {};
    if (link->second.is_promoted) {
      return fail(errc::cancelled,
                  "the destination was promoted, so this mirror writes nothing. 'moldau mirror rejoin' undoes that. To "
                  "move further topics, name them with --topic");
    }
    if (!must_own || link->second.owner == destination_.owner()) return {};
    return fail(errc::fenced_instance_id, "another mirror of the same source has started, and has taken over");
  }

  void end_with(result<void> outcome) {
    if (!outcome_) outcome_ = std::move(outcome);
  }

  rt::task<result<void>> run_loops() {
    rt::gate loops;
    loops.spawn(copier_.run());
    loops.spawn(follow_topics());
    loops.spawn(make_checkpoints());
    loops.spawn(report_progress());
    loops.spawn(follow_ranges());
    loops.spawn(check_keys());
    while (!outcome_ && !options_.should_stop()) co_await source_.sleep_ms(service_poll_ms);
    end_with(options_.runs_once ? fail(errc::timed_out, "it was stopped before the copy was complete")
                                : result<void>());
    source_.close();
    // A promotion relies on the last report.
    if (*outcome_ || options_.runs_once) {
      if (const auto reported = co_await report(); !reported && *outcome_ && options_.runs_once) outcome_ = reported;
    }
    co_await source_.world().sleep_for({});
    destination_.close();
    co_await loops.drained();
    co_await source_.world().sleep_for({});
    co_return *outcome_;
  }

  void set_problem(const std::string& subject, const result<void>& outcome) {
    if (!outcome_) update_problem(link_.problems, subject, outcome, options_.note);
  }

  /// Returns whether new topics wait for the next round.
  rt::task<result<bool>> follow_once() {
    for (site* one : {&source_, &destination_}) {
      const auto same = co_await one->identify();
      if (!same && same.error().code == errc::inconsistent_cluster_id) end_with(same);
      MOLDAU_CO_TRY(same);
    }
    // A single run has no later round that would find the topics that a broker hides.
    const auto describe = options_.runs_once && !knows_topics_ ? describe_confirmed_topics : describe_topics;
    MOLDAU_CO_TRY_ASSIGN(const topic_table sources, co_await describe(source_, follower_.chosen()));
    // The brokers' lists of all replicas are long, so most rounds do without them.
    constexpr std::uint64_t rounds_per_listing = 10;
    if (topic_rounds_++ % rounds_per_listing == 0 || !knows_topics_ || link_.problems.contains("hidden topics")) {
      const auto note_once = [this](const std::string& line) {
        if (!std::exchange(has_noted_search_gap_, true)) options_.note(line);
      };
      const result<void> visible = co_await check_hidden_topics(source_, follower_.chosen(), note_once);
      if (options_.runs_once) MOLDAU_CO_TRY(visible);
      set_problem("hidden topics", visible);
    }
    partitions_of_round_.clear();
    for (const auto& [name, topic] : sources) {
      partitions_of_round_[name] = topic.partitions;
      if (!topic.failure) source_layouts_[name] = copy::layout_of(topic, source_.id());
    }
    result<void> acls;
    if (options_.copied.has_acls) acls = co_await follow_acls(sources);
    set_problem("ACLs", acls);
    co_await prune_unexplained_acls();
    const auto is_promoted = [this](const auto& topic) { return log_.state().is_promoted(topic.first, source_.id()); };
    MOLDAU_CO_TRY_ASSIGN(const auto followed, co_await follower_.follow(sources, acls.has_value()));
    has_only_promoted_topics_ = !sources.empty() && std::ranges::all_of(sources, is_promoted);
    for (const auto& [subject, problem] : std::map(link_.problems)) {
      if (subject.starts_with(topic_subject) && !followed.problems.contains(subject.substr(topic_subject.size())))
        set_problem(subject, {});
    }
    for (const auto& [topic, problem] : followed.problems)
      set_problem(std::string(topic_subject) + topic, fail(errc::unknown_server_error, problem));
    co_await check_schemas();
    co_return followed.has_new_topics;
  }

  rt::task<void> follow_topics() {
    for (bool has_new_topics = false;;) {
      const std::uint64_t requests = topic_requests_;
      const auto followed = co_await follow_once();
      set_problem("topics", followed ? result<void>() : std::unexpected(followed.error()));
      const bool had_new_topics = std::exchange(has_new_topics, followed.value_or(false));
      // A topic that stays new, because it can't be created or described, doesn't hold the checkpoints back.
      new_topic_rounds_ = has_new_topics && had_new_topics ? new_topic_rounds_ + 1 : 0;
      const bool comes_again_soon = has_new_topics && new_topic_rounds_ < 10;
      knows_topics_ = knows_topics_ || (followed && !comes_again_soon);
      if (followed && !comes_again_soon) {
        known_partitions_ = partitions_of_round_;
        served_topic_requests_ = requests;
      }
      if (!followed && options_.runs_once) end_with(std::unexpected(followed.error()));
      std::int64_t left_ms = comes_again_soon ? new_topic_poll_ms : options_.refresh_interval_ms;
      do {
        if (!co_await source_.sleep_ms(std::min(left_ms, new_topic_poll_ms))) co_return;
        left_ms -= new_topic_poll_ms;
      } while (left_ms > 0 && topic_requests_ == requests);
    }
  }

  /// A topic that the next round can't copy is a problem of its own, and doesn't hold the checkpoint back.
  rt::task<result<void>> await_topics() {
    MOLDAU_CO_TRY_ASSIGN(const topic_table sources, co_await list_topics(source_, follower_.chosen()));
    const auto is_known = [this](const auto& topic) {
      const auto known = known_partitions_.find(topic.first);
      return known != known_partitions_.end() && known->second >= topic.second.partitions;
    };
    if (std::ranges::all_of(sources, is_known)) co_return result<void>();
    for (const std::uint64_t request = ++topic_requests_; served_topic_requests_ < request;) {
      if (!co_await source_.sleep_ms(service_poll_ms)) co_return fail(errc::closed);
    }
    co_return result<void>();
  }

  rt::task<void> make_checkpoints() {
    while (!knows_topics_) {
      if (!co_await source_.sleep_ms(service_poll_ms)) co_return;
    }
    if (options_.runs_once) co_return end_with(co_await finish_once());
    do {
      set_problem("groups", co_await checkpoints_.make());
    } while (co_await source_.sleep_ms(options_.commit_interval_ms));
  }

  rt::task<result<void>> finish_once() {
    // The first checkpoint began before the source's start offsets were known.
    for (int i = 0; i < 2; ++i) {
      const auto done = co_await checkpoints_.make();
      std::vector<std::string> causes;
      for (const auto& [partition, cause] : checkpoints_.blocked()) causes.push_back(cause);
      if (!causes.empty()) co_return fail_as_incomplete(causes);
      MOLDAU_CO_TRY(done);
    }
    MOLDAU_CO_TRY(co_await checkpoints_.await_open_positions());
    set_problem("groups", {});
    MOLDAU_CO_TRY(co_await move_starts());
    const auto awaits_check = [](const partition_ptr& copy) { return copy->progress.needs_key_check; };
    while (std::ranges::any_of(copier_.active_partitions(), awaits_check) && !link_.problems.contains("key checks")) {
      if (!co_await source_.sleep_ms(service_poll_ms)) co_return fail(errc::closed);
    }
    std::vector<std::string> problems;
    for (const auto& [subject, problem] : link_.problems) problems.push_back(fmt::format("{}: {}", subject, problem));
    for (const auto& [name, copy] : copier_.partitions()) {
      if (copy->progress.is_stopped) problems.push_back(fmt::format("{} is stopped", copy::name_of(name)));
    }
    if (has_only_promoted_topics_) problems.emplace_back("all chosen topics were promoted, so nothing was copied");
    if (problems.empty()) co_return result<void>();
    co_return fail_as_incomplete(problems);
  }

  /// A checkpoint needs writes, so a full destination can't wait for one.
  [[nodiscard]] bool are_starts_overdue() const {
    return source_.world().now() - checkpoints_.completed_at() > trim_delay_max ||
           std::ranges::any_of(copier_.active_partitions(),
                               [](const partition_ptr& copy) { return copy->lacks_space; });
  }

  /// A failing copy may send no fetches, which would show the source's range.
  rt::task<void> read_ranges_of_failing_copies() {
    std::vector<partition_ptr> copies = copier_.active_partitions();
    std::erase_if(copies, [](const partition_ptr& copy) { return !copy->is_failing() || copy->tail(); });
    if (copies.empty()) co_return;
    const auto starts =
        co_await list_offsets(source_, names_of(copies), client::offset_spec::earliest(), persistence::once);
    const auto ends =
        co_await list_offsets(source_, names_of(copies), client::offset_spec::latest(), persistence::once);
    for (const partition_ptr& copy : copies) {
      if (copy->tail()) continue;
      copy->source_start = starts.at(copy->name).value_or(copy->source_start);
      copy->progress.source_end = ends.at(copy->name).value_or(copy->progress.source_end);
    }
  }

  rt::task<result<void>> move_starts() {
    const bool is_overdue = are_starts_overdue();
    const std::vector<partition_ptr> copies = copier_.active_partitions();
    std::map<topic_partition, offset> starts;
    for (const partition_ptr& copy : copies) {
      // A copy whose appends fail has no tail.
      if (!copy->tail() && !is_overdue) continue;
      const log_tail known = copy->tail().value_or(log_tail{.end = copy->progress.end});
      const offset start = std::min(is_overdue ? copy->source_start : copy->wanted_start, known.end);
      if (start > known.start) starts[copy->name] = start;
    }
    if (starts.empty()) co_return result<void>();
    MOLDAU_CO_TRY_ASSIGN(auto moved, co_await destination_.wait(destination_.admin().delete_records(starts)));
    // A promotion has taken these topics over, and moves their starts itself.
    std::erase_if(moved,
                  [](const auto& one) { return !one.second && one.second.error().code == errc::policy_violation; });
    for (const partition_ptr& copy : copies) {
      const auto done = moved.find(copy->name);
      if (done != moved.end() && done->second) copy->note_trimmed(starts.at(copy->name));
    }
    co_return client::first_failure(moved);
  }

  /// An append notices that the destination has lost records, but an idle partition has none.
  rt::task<void> check_ends() {
    std::vector<partition_ptr> copies = copier_.active_partitions();
    std::erase_if(copies, [](const partition_ptr& copy) { return !copy->tail(); });
    std::vector<offset> expected;
    for (const partition_ptr& copy : copies) expected.push_back(copy->tail()->end);
    const auto ends =
        co_await list_offsets(destination_, names_of(copies), client::offset_spec::latest(), persistence::once);
    for (std::size_t i = 0; i < copies.size(); ++i) {
      const result<offset>& end = ends.at(copies[i]->name);
      if (end && *end < expected[i]) copies[i]->doubt_tail();
    }
  }

  rt::task<result<void>> report() {
    std::vector<partition_ptr> waiting;
    const auto describe = [&](const stored_state& state, state_changes& changes) -> result<void> {
      link_.reported_ms = source_.world().wall_ms();
      changes.set_link(source_.id(), link_);
      std::map<std::string, topic_progress> topics;
      for (const auto& [name, copy] : copier_.partitions()) {
        topics[name.topic].id = copy->id;
        topics[name.topic].partitions.push_back(copy->progress);
        if (copy->awaits_report) waiting.push_back(copy);
      }
      for (auto& [name, progress] : topics) {
        topic_layout& original = source_layouts_[name];
        progress.source_replicas = original.replicas;
        progress.source_minimum = original.settings["min.insync.replicas"];
        const topic_progress* stored = state.find_progress(name, progress.id);
        if (!state.is_promoted(name, source_.id()) && (stored == nullptr || *stored != progress))
          changes.set_progress(name, progress);
      }
      return {};
    };
    MOLDAU_CO_TRY(co_await log_.write(describe));
    for (const partition_ptr& copy : waiting) copy->awaits_report = false;
    co_return result<void>();
  }

  rt::task<void> report_progress() {
    while (co_await source_.sleep_ms(options_.commit_interval_ms)) {
      const auto reported = co_await report();
      set_problem("reports", reported);
      // The copies' markers and logs hold what the mirror needs to go on.
      if (!reported && reported.error().code == errc::unknown_topic_or_partition)
        static_cast<void>(co_await log_.create());
    }
  }

  /// Apart from the reports, which wait while the destination takes no writes.
  rt::task<void> follow_ranges() {
    while (co_await source_.sleep_ms(options_.commit_interval_ms)) {
      co_await read_ranges_of_failing_copies();
      set_problem("start offsets", co_await move_starts());
      co_await check_ends();
    }
  }

  rt::task<void> check_keys() {
    while (co_await source_.sleep_ms(key_check_poll_ms)) {
      result<void> outcome;
      for (const partition_ptr& copy : copier_.active_partitions()) {
        const partition_progress& progress = copy->progress;
        const bool is_current = source_.world().wall_ms() - progress.caught_up_ms < options_.commit_interval_ms + 1000;
        if (!progress.needs_key_check || !copy->is_active() || !is_current) continue;
        if (auto done = co_await copier_.check_keys(*copy); !done) outcome = std::move(done);
      }
      set_problem("key checks", outcome);
    }
  }

  site& source_;
  site& destination_;
  service_options options_;
  state_log log_;
  copier copier_;
  topic_follower follower_;
  acl_copier acls_;
  schema_check schemas_;
  http::server server_;
  link_record link_;
  std::set<std::string> noted_;
  std::map<std::string, topic_layout> source_layouts_;
  checkpoints checkpoints_;
  /// Set when the service is to end.
  std::optional<result<void>> outcome_;
  /// The source's partition counts in the present round, and in the last that left no topic for the next.
  std::map<std::string, std::size_t> partitions_of_round_;
  std::map<std::string, std::size_t> known_partitions_;
  /// Count the checkpoints' requests for an early round.
  std::uint64_t topic_requests_ = 0;
  std::uint64_t served_topic_requests_ = 0;
  std::uint64_t topic_rounds_ = 0;
  int new_topic_rounds_ = 0;
  bool knows_topics_ = false;
  bool has_noted_search_gap_ = false;
  bool has_only_promoted_topics_ = false;
  bool is_listening_ = false;
};

}  // namespace

rt::task<result<void>> run_service(site& source, site& destination, service_options options) {
  if (options.plain) co_return co_await run_plain_service(source, destination, std::move(options));
  co_await report_unmatched_filters(source, options.copied, options.note);
  MOLDAU_CO_TRY_ASSIGN(options.copied, co_await inherit_filters(source, destination, options.copied, options.note));
  MOLDAU_CO_TRY_ASSIGN(name_filter chosen, name_filter::make(options.copied));
  MOLDAU_CO_TRY_ASSIGN(name_filter chosen_groups, name_filter::of_groups(options.copied));
  mirror_service service(source, destination, std::move(options), std::move(chosen), std::move(chosen_groups));
  co_return co_await service.run();
}

}  // namespace moldau::mirror
