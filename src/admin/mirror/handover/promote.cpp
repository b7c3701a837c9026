#include "admin/mirror/handover/promote.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "admin/copy/acl_matching.hpp"
#include "admin/copy/acl_scope.hpp"
#include "admin/copy/applier.hpp"
#include "admin/copy/messages.hpp"
#include "admin/mirror/acls.hpp"
#include "admin/mirror/group_settings.hpp"
#include "admin/mirror/groups.hpp"
#include "admin/mirror/handover/seal.hpp"
#include "admin/mirror/lost_state.hpp"
#include "admin/mirror/schemas.hpp"
#include "admin/mirror/state_log.hpp"
#include "client/concurrently.hpp"

namespace moldau::mirror {
namespace {

/// The source's ends must stay the same for this long.
constexpr std::int64_t promotion_poll_ms = 1000;
constexpr std::chrono::seconds obstacle_note_interval(10);

std::unexpected<error> obstacle(std::string why) {
  return fail(errc::operation_not_attempted, std::move(why));
}

std::string describe_writes(const std::map<topic_partition, offset>& before,
                            const std::map<topic_partition, offset>& now) {
  std::vector<std::string> topics;
  for (const auto& [partition, end] : now) {
    const std::string name = fmt::format("'{}'", partition.topic);
    const bool has_grown = !before.contains(partition) || before.at(partition) != end;
    if (has_grown && (topics.empty() || topics.back() != name)) topics.push_back(name);
  }
  return "producers still write to the source" + (topics.empty() ? "" : ": to " + copy::join_some(topics));
}

class promotion_run {
 public:
  promotion_run(site* source, site& destination, promote_options options)
      : source_(source), site_(destination), options_(std::move(options)), log_(destination), sealed_(destination) {}

  rt::task<result<promotion_report>> run() {
    if (source_ != nullptr) options_.source_cluster = source_->id();
    MOLDAU_CO_TRY(co_await choose_topics());
    if (!log_.exists()) MOLDAU_CO_TRY(co_await log_.create());
    std::vector<std::string> schema_warnings = link().schema_warnings;
    if (source_ != nullptr) {
      if (!log_.state().links.contains(source_->id())) {
        MOLDAU_CO_TRY_ASSIGN(unexplained_acls_,
                             co_await recover_lost_state(*source_, site_, log_, link().copied, options_.note));
      }
      if (is_all()) {
        MOLDAU_CO_TRY_ASSIGN(const name_filter mirrored, name_filter::make(link().copied));
        MOLDAU_CO_TRY(co_await check_hidden_topics(*source_, mirrored, options_.note));
      }
      MOLDAU_CO_TRY(co_await seal_without_lag());
      const auto schemas = co_await check_late_schemas(*source_, site_, log_.state());
      if (!schemas) options_.note("schemas: " + schemas.error().message);
      schema_check check;
      if (!mirrors_schemas(link())) schema_warnings = co_await check.run(*source_, site_);
    } else {
      MOLDAU_CO_TRY(co_await seal_topics(chosen_));
      tails_ = co_await sealed_.read_final_tails();
    }
    MOLDAU_CO_TRY(co_await record_origins());
    groups_ = co_await renew_offsets(site_, chosen_names(), options_.note);
    if (source_ == nullptr) {
      kept_groups_ = link().kept_groups;
      for (const std::string& name : kept_groups_)
        options_.note(fmt::format("the group '{}' was in use at the destination, so its offsets weren't copied", name));
    }
    for (const auto& [name, group] : groups_.groups) report_.groups += kept_groups_.contains(name) ? 0U : 1U;
    if (source_ == nullptr && options_.rewinds_groups) {
      MOLDAU_CO_TRY_ASSIGN(report_.rewound, co_await rewind_groups(site_, log_, tails_, options_.note));
    }
    MOLDAU_CO_TRY(co_await log_.write([this](const stored_state& state, state_changes& changes) -> result<void> {
      record_promotions(state, changes);
      return {};
    }));
    MOLDAU_CO_TRY(co_await hand_over_unshared_acls());
    MOLDAU_CO_TRY(co_await seal_topics(recorded_));
    MOLDAU_CO_TRY(co_await sealed_.open());
    for (const auto& [name, topic] : recorded_) report_.topics.try_emplace(name);
    if (const auto warning = report_.link.describe_unexplained_acls()) options_.note(*warning);
    for (const std::string& line : schema_warnings) options_.note(line);
    co_return std::move(report_);
  }

 private:
  [[nodiscard]] bool is_all() const { return options_.topics.empty(); }
  [[nodiscard]] link_record link() const {
    const auto found = log_.state().links.find(options_.source_cluster);
    if (found != log_.state().links.end()) return found->second;
    // The state topic was lost, so only the markers tell what was mirrored.
    link_record out;
    out.unexplained_acls = unexplained_acls_;
    for (const auto& [name, topic] : chosen_) out.copied.topics.push_back(name);
    return out;
  }

  rt::task<result<void>> record_origins() {
    result<void> out;
    bool has_noted = false;
    const note_sink note_once = [&](const std::string& line) {
      if (!std::exchange(has_noted, true)) options_.note(line);
    };
    co_await client::for_each_concurrently(chosen_, [&](const auto& topic) -> rt::task<void> {
      config::topic_origin origin = topic.second.origin.value_or(config::topic_origin());
      origin.add_ancestor(topic.second.marker->source_topic);
      origin.copied_ms = site_.world().wall_ms();
      if (auto done = co_await copy::write_origin(site_, topic.first, origin.to_text(), note_once); !done)
        out = std::move(done);
    });
    co_return out;
  }

  /// A mirror after a promotion of all topics does this itself, as its state may be of an older release.
  rt::task<result<void>> hand_over_unshared_acls() {
    const std::string& cluster = options_.source_cluster;
    if (is_all() || !log_.state().copied_acls.contains(cluster)) co_return result<void>();
    const name_filter all;
    MOLDAU_CO_TRY_ASSIGN(topic_table copies, co_await describe_topics(site_, all));
    std::erase_if(copies, [&](const auto& topic) { return !topic.second.mirrors(cluster); });
    const std::set<std::string> promoted = chosen_names();
    std::vector<std::string> shared;
    MOLDAU_CO_TRY(co_await log_.write([&](const stored_state& state, state_changes& changes) -> result<void> {
      const copy::acl_scope in_charge(all, copies, state.make_ledger(cluster), site_.id());
      acl_set unshared;
      shared.clear();
      if (!state.copied_acls.contains(cluster)) return {};
      // The ACLs are sorted by type, so those of topics come before those of transactional ids.
      std::set<std::string> users;
      for (const client::acl_binding& one : state.copied_acls.at(cluster)) {
        const bool covers_promoted = one.resource == client::acl_resource::topic && copy::covers_any(one, promoted);
        if (covers_promoted) users.insert(one.principal);
        if (in_charge.role_of(one) == copy::acl_scope::role::handed_over) {
          unshared.insert(one);
        } else if (covers_promoted ||
                   (one.resource == client::acl_resource::transactional_id && users.contains(one.principal))) {
          shared.push_back(copy::describe_acl(one));
        }
      }
      hand_over_acls(unshared, cluster, state, changes);
      return {};
    }));
    if (shared.empty()) co_return result<void>();
    options_.note(
        "these ACLs cover promoted topics or their producers, but follow the source while they also cover a mirrored "
        "one: " +
        copy::join_some(shared, "; "));
    co_return result<void>();
  }

  /// Whether the group has offsets in the topic, and the mirror has written none of them.
  [[nodiscard]] static bool has_only_own_offsets(const stored_state& state, const std::string& name,
                                                 const group_offsets& group, const std::string& topic) {
    const auto first = group.offsets.lower_bound({topic, partition_id(0)});
    return first != group.offsets.end() && first->first.topic == topic &&
           !state.groups.contains(group_key(topic, name));
  }

  result<void> choose_source_cluster(const topic_table& topics) {
    if (!options_.source_cluster.empty()) return {};
    std::set<std::string> clusters;
    for (const auto& [name, topic] : topics) {
      if (topic.marker) clusters.insert(topic.marker->source_cluster);
    }
    // A link without topics counts only if there is nothing else to promote.
    const bool has_copies = !clusters.empty();
    for (const auto& [cluster, record] : log_.state().links) {
      if (is_all() && !has_copies && !record.is_promoted) clusters.insert(cluster);
    }
    if (clusters.size() > 1) {
      return fail(errc::invalid_argument, fmt::format("the topics mirror several clusters: choose one of {} with "
                                                      "--source-cluster",
                                                      copy::join_some({clusters.begin(), clusters.end()})));
    }
    if (!clusters.empty()) options_.source_cluster = *clusters.begin();
    return {};
  }

  rt::task<result<void>> choose_topics() {
    MOLDAU_CO_TRY_ASSIGN(const name_filter named, name_filter::make({.topics = options_.topics}));
    MOLDAU_CO_TRY_ASSIGN(const topic_table topics, co_await describe_topics(site_, named));
    MOLDAU_CO_TRY(co_await log_.catch_up());
    MOLDAU_CO_TRY(choose_source_cluster(topics));
    const stored_state& state = log_.state();
    const bool is_known =
        options_.source_cluster.empty() ? !state.links.empty() : state.links.contains(options_.source_cluster);
    const auto is_copy = [this](const auto& topic) { return topic.second.mirrors(options_.source_cluster); };
    if (!is_known && std::ranges::none_of(topics, is_copy))
      co_return fail(errc::not_found, "the destination is no mirror of that cluster");
    chosen_.clear();
    recorded_.clear();
    for (const auto& [name, topic] : topics) {
      if (topic.failure) co_return fail(topic.failure->code, fmt::format("'{}': {}", name, topic.failure->message));
      if (!topic.marker || topic.marker->source_cluster != options_.source_cluster) continue;
      const bool is_recorded =
          state.is_promoted(name, options_.source_cluster) && state.promotions.at(name).id == topic.id;
      (is_recorded ? recorded_ : chosen_)[name] = topic;
    }
    for (const std::string& name : options_.topics) {
      if (chosen_.contains(name) || recorded_.contains(name)) continue;
      if (!topics.contains(name) || topics.at(name).marker || !state.promotions.contains(name))
        co_return fail(errc::not_found, fmt::format("the destination has no mirror of '{}' from that cluster", name));
    }
    co_return result<void>();
  }

  rt::task<result<void>> seal_topics(const topic_table& topics) {
    result<void> out;
    co_await client::for_each_concurrently(topics, [&](const auto& topic) -> rt::task<void> {
      if (auto done = co_await sealed_.seal(topic.first, topic.second.partitions); !done) out = std::move(done);
    });
    co_return out;
  }

  [[nodiscard]] std::vector<topic_partition> chosen_partitions() const {
    std::vector<topic_partition> out;
    for (const auto& [name, topic] : chosen_)
      std::ranges::move(partitions_of(name, topic.partitions), std::back_inserter(out));
    return out;
  }

  rt::task<result<void>> seal_without_lag() {
    // An interrupted promotion has kept the mirror from these.
    topic_table left_sealed = chosen_;
    std::erase_if(left_sealed, [](const auto& topic) { return !topic.second.marker->is_sealed; });
    MOLDAU_CO_TRY(co_await seal_topics(left_sealed));
    MOLDAU_CO_TRY(co_await sealed_.hand_to_mirror());

    const rt::time_point began = site_.world().now();
    std::optional<std::map<topic_partition, offset>> earlier_ends;
    for (rt::time_point note_at = began;;) {
      auto ends = co_await find_common_ends();
      result<void> done;
      if (!ends) done = std::unexpected(ends.error());
      const bool is_first_look = ends && !earlier_ends;
      if (ends && *ends != earlier_ends) done = obstacle(describe_writes(earlier_ends.value_or(*ends), *ends));
      earlier_ends = ends ? std::optional(*ends) : std::nullopt;
      if (done) {
        done = co_await seal_and_finish(*ends);
        if (done) co_return done;
        MOLDAU_CO_TRY(co_await sealed_.hand_to_mirror());
      }
      const rt::time_point now = site_.world().now();
      const bool is_late = now - began >= std::chrono::milliseconds(options_.wait_ms);
      if (is_late && !(is_first_look && !std::exchange(has_had_extra_look_, true)))
        co_return fail(done.error().code, "nothing was promoted: " + done.error().message);
      if (!is_first_look && now >= note_at) {
        options_.note("waiting: " + done.error().message);
        note_at = now + obstacle_note_interval;
      }
      if (!co_await site_.sleep_ms(promotion_poll_ms)) co_return fail(errc::closed);
    }
  }

  result<void> check_topics() const {
    const link_record reported = link();
    for (const auto& [name, topic] : sources_) {
      const bool is_reverse = topic.marker && topic.marker->source_cluster == site_.id();
      if (chosen_.contains(name) || is_reverse || log_.state().is_promoted(name, source_->id())) continue;
      const auto problem = reported.problems.find("topic " + name);
      return obstacle(fmt::format("'{}' isn't mirrored{}", name,
                                  problem == reported.problems.end() ? " yet" : ": " + problem->second));
    }
    for (const auto& [name, copy] : chosen_) {
      const auto source = sources_.find(name);
      if (source == sources_.end() || are_different_topics(copy.marker->source_topic, source->second.id)) {
        return obstacle(
            fmt::format("the source has deleted '{}', or the mirror no longer selects it. Promote it with "
                        "--force, or delete the copy",
                        name));
      }
      if (source->second.failure) return obstacle(fmt::format("'{}': {}", name, source->second.failure->message));
      if (source->second.partitions != copy.partitions)
        return obstacle(fmt::format("the copy of '{}' has another number of partitions", name));
    }
    return {};
  }

  result<void> check_partition(const topic_partition& of, const log_tail& source, const log_tail& copy,
                               bool is_held) const {
    const topic_facts& topic = chosen_.at(of.topic);
    const topic_progress* reported = log_.state().find_progress(of.topic, topic.id);
    const auto index = static_cast<std::size_t>(of.partition.value());
    const partition_progress progress =
        reported != nullptr && index < reported->partitions.size() ? reported->partitions[index] : partition_progress();
    const std::string name = copy::name_of(of);
    if (progress.is_stopped) return obstacle(fmt::format("{} is stopped: {}", name, progress.problem));
    if (source.end != copy.end) {
      std::string cause = progress.problem.empty() ? "The mirror must run, and catch up" : progress.problem;
      if (progress.holds_positions && progress.problem.empty())
        cause += " with all topics, because Connect's positions wait for them";
      if (is_held)
        cause = fmt::format("A transaction is open at offset {}. {}", copy.end.value(), open_transaction_advice);
      return obstacle(fmt::format("{} ends at offset {} at the source, and at {} at the destination. {}", name,
                                  source.end.value(), copy.end.value(), cause));
    }
    if (copy::compare_tails(copy, source) == history::different)
      return obstacle(fmt::format("{} has another history at the source", name));
    if (topic.is_compacted() && (progress.needs_key_check || progress.end != copy.end))
      return obstacle(fmt::format("the mirror hasn't confirmed the keys of {} yet", name));
    return {};
  }

  [[nodiscard]] std::set<std::string> chosen_names() const {
    std::set<std::string> out;
    for (const auto& [name, topic] : chosen_) out.insert(name);
    return out;
  }

  /// Rules out that the source's topics and ends come from a broker that is cut off from its cluster.
  rt::task<result<void>> confirm_source() {
    MOLDAU_CO_TRY(co_await confirm_topics(*source_, wanted_, sources_));
    co_return co_await find_newest_leaders(*source_, chosen_names());
  }

  /// Whether a transaction that is open at the source begins at the copy's end. False if the source doesn't tell.
  rt::task<bool> is_held_back(topic_partition of, offset copy_end) {
    std::vector<topic_partition> one{of};
    const auto stable = co_await list_offsets(*source_, std::move(one), client::offset_spec::latest(),
                                              persistence::once, client::isolation::read_committed);
    co_return stable.at(of) == copy_end;
  }

  /// The ends that both sites have, or the obstacle.
  rt::task<result<std::map<topic_partition, offset>>> find_common_ends() {
    MOLDAU_CO_TRY(co_await choose_topics());
    MOLDAU_CO_TRY_ASSIGN(wanted_, name_filter::make(is_all() ? link().copied : scope{.topics = options_.topics}));
    MOLDAU_CO_TRY_ASSIGN(sources_, co_await describe_topics(*source_, wanted_));
    MOLDAU_CO_TRY(check_topics());
    MOLDAU_CO_TRY(co_await confirm_source());
    const auto copies = co_await read_tails(site_, chosen_partitions(), persistence::until_timeout);
    MOLDAU_CO_TRY(client::first_failure(copies));
    const auto sources = co_await read_tails(*source_, chosen_partitions(), persistence::until_timeout);
    MOLDAU_CO_TRY(client::first_failure(sources));
    std::map<topic_partition, offset> ends;
    for (const auto& [partition, source] : sources) ends[partition] = source->end;
    const auto earlier = std::exchange(source_ends_, ends);
    for (const auto& [partition, source] : sources) {
      const log_tail& copy = *copies.at(partition);
      bool is_held = false;
      if (source->end > copy.end) is_held = co_await is_held_back(partition, copy.end);
      const auto checked = check_partition(partition, *source, copy, is_held);
      // A busy topic's copy always lags a little, so the writes come first.
      if (!checked && earlier && *earlier != ends)
        co_return obstacle(fmt::format("{}. {}", describe_writes(*earlier, ends), checked.error().message));
      MOLDAU_CO_TRY(checked);
      source_starts_[partition] = source->start;
    }
    co_return ends;
  }

  rt::task<result<void>> copy_groups(const std::map<topic_partition, offset>& ends) {
    MOLDAU_CO_TRY_ASSIGN(const name_filter chosen_groups, name_filter::of_groups(link().copied));
    MOLDAU_CO_TRY_ASSIGN(group_snapshot groups, co_await read_groups(*source_, chosen_names(), true, chosen_groups));
    if (!groups.failures.empty()) co_return obstacle(copy::join_some(groups.failures, "; "));
    skip_finished_jobs(groups, ends, options_.note);
    std::map<topic_partition, missing_head> heads;
    for (const auto& [partition, tail] : tails_) heads[partition] = {source_starts_.at(partition), tail->start};
    MOLDAU_CO_TRY(check_unread_offsets(groups, heads));
    client::retry_timer timer(*site_.cluster(), site_.cluster()->options().api_timeout_ms);
    group_outcome written;
    const result_coverage results{.is_complete = is_all() || link().passed_partitions.empty()};
    const rt::time_point began = site_.world().now();
    const auto awaits_members = [&] {
      return !written.outdated.empty() && site_.world().now() - began < std::chrono::milliseconds(options_.wait_ms);
    };
    // A coordinator refuses the offsets until it has seen the seal, and until a group's dead members have timed out.
    do {
      MOLDAU_CO_TRY_ASSIGN(written, co_await write_groups(site_, log_, groups, ends, results));
      if (written.failures.empty() && !awaits_members()) break;
    } while (co_await timer.wait());
    if (!written.failures.empty()) co_return obstacle(copy::join_some(written.failures, "; "));
    kept_groups_ = written.kept;
    group_settings_copier settings(*source_, site_, log_, chosen_groups, options_.note);
    MOLDAU_CO_TRY(co_await settings.copy(groups, written.kept));
    for (const std::string& line : written.reports) options_.note(line);
    for (const auto& [name, group] : groups.groups) {
      if (written.outdated.contains(name)) {
        options_.note("warning: stop the members at the destination, and reset the group to the source's offsets: " +
                      copy::describe_offsets(name, group, chosen_names()));
      } else if (group.has_members && !written.kept.contains(name)) {
        options_.note(fmt::format("the group '{}' still has members at the source; later commits aren't copied", name));
      }
    }
    co_return result<void>();
  }

  rt::task<result<void>> copy_settings() {
    topic_table current;
    for (const auto& [name, copy] : chosen_) current[name] = sources_.at(name);
    MOLDAU_CO_TRY(co_await confirm_settings(*source_, current, persistence::until_timeout));
    const topic_planner planner(*source_, site_, log_.state());
    for (const auto& [name, topic] : current) {
      if (topic.failure) co_return std::unexpected(*topic.failure);
      std::vector<client::config_change> changes = planner.plan(name, topic, &chosen_.at(name)).changes.settings;
      if (!changes.empty()) MOLDAU_CO_TRY(co_await sealed_.alter(name, std::move(changes)));
    }
    co_return result<void>();
  }

  rt::task<result<void>> copy_acls() {
    MOLDAU_CO_TRY_ASSIGN(const name_filter mirrored, name_filter::make(link().copied));
    MOLDAU_CO_TRY_ASSIGN(topic_table sources, co_await describe_topics(*source_, mirrored));
    sources.insert(sources_.begin(), sources_.end());
    acl_copier acls(*source_, site_, log_, options_.note);
    co_return co_await acls.copy(link(), sources, persistence::until_timeout);
  }

  rt::task<result<void>> seal_and_finish(const std::map<topic_partition, offset>& ends) {
    MOLDAU_CO_TRY(co_await seal_topics(chosen_));
    tails_ = co_await sealed_.read_final_tails();
    MOLDAU_CO_TRY(client::first_failure(tails_));
    MOLDAU_CO_TRY(co_await copy_settings());
    const scope copied = link().copied;
    if (copied.has_acls && !link().is_promoted) MOLDAU_CO_TRY(co_await copy_acls());
    if (copied.has_groups) MOLDAU_CO_TRY(co_await copy_groups(ends));
    std::map<topic_partition, offset> starts = source_starts_;
    std::erase_if(starts, [&](const auto& one) {
      return !tails_.contains(one.first) || one.second <= tails_.at(one.first)->start;
    });
    if (!starts.empty()) MOLDAU_CO_TRY(co_await site_.wait_for_all(site_.admin().delete_records(std::move(starts))));
    MOLDAU_CO_TRY(co_await confirm_source());
    const auto latest =
        co_await list_offsets(*source_, chosen_partitions(), client::offset_spec::latest(), persistence::until_timeout);
    MOLDAU_CO_TRY(client::first_failure(latest));
    for (const auto& [partition, end] : latest) {
      if (*end != tails_.at(partition)->end)
        co_return obstacle(fmt::format("producers still write to {} at the source", copy::name_of(partition)));
    }
    for (const auto& [partition, tail] : tails_) {
      if (const offset start = source_starts_.at(partition); start < tail->start) {
        options_.note(fmt::format("the copy of {} lacks the offsets {} to {}, which the source still has",
                                  copy::name_of(partition), start.value(), tail->start.value() - 1));
      }
    }
    co_return result<void>();
  }

  /// From this write on, the promotion stands.
  void record_promotions(const stored_state& state, state_changes& changes) {
    for (const auto& [name, topic] : chosen_) {
      promotion record{options_.source_cluster, topic.marker->source_topic, topic.id, site_.world().wall_ms()};
      const topic_progress* reported = state.find_progress(name, topic.id);
      std::vector<partition_progress>& partitions = report_.topics[name];
      if (reported != nullptr) partitions = reported->partitions;
      partitions.resize(topic.partitions);
      for (const topic_partition& one : partitions_of(name, topic.partitions)) {
        record.partitions.push_back(tails_.at(one).value_or(log_tail{.end = no_offset}));
        partitions[record.partitions.size() - 1].end = record.partitions.back().end;
      }
      record.knows_own_groups = groups_.failures.empty();
      for (const auto& [id, group] : groups_.groups) {
        if (kept_groups_.contains(id) || has_only_own_offsets(state, id, group, name)) record.own_groups.insert(id);
      }
      changes.set_promotion(name, record);
      if (state.layouts.contains(name)) changes.set_layout(name, std::nullopt);
    }
    hand_over_group_settings(state, options_.source_cluster, is_all() ? std::nullopt : std::optional(chosen_names()),
                             changes);
    report_.link = link();
    if (source_ != nullptr) report_.link.passed_partitions.clear();
    if (!is_all() || options_.source_cluster.empty()) return;
    link_record ended = report_.link;
    ended.is_promoted = true;
    changes.set_link(options_.source_cluster, ended);
  }

  site* source_;
  site& site_;
  promote_options options_;
  state_log log_;
  sealed_topics sealed_;
  /// The mirrored topics to promote, and those whose promotion was recorded before an interruption.
  topic_table chosen_;
  topic_table recorded_;
  name_filter wanted_;
  topic_table sources_;
  std::map<topic_partition, offset> source_starts_;
  std::optional<std::map<topic_partition, offset>> source_ends_;
  partition_outcomes<log_tail> tails_;
  /// The destination's offsets in the chosen topics, and the groups that keep their own.
  group_snapshot groups_;
  std::set<std::string> kept_groups_;
  acl_set unexplained_acls_;
  promotion_report report_;
  /// Equal ends need a second look, also when the time is up.
  bool has_had_extra_look_ = false;
};

}  // namespace

rt::task<result<promotion_report>> promote(site* source, site& destination, promote_options options) {
  promotion_run work(source, destination, std::move(options));
  co_return co_await work.run();
}

}  // namespace moldau::mirror
