#include "admin/mirror/topic_follower.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/copy/applier.hpp"
#include "admin/copy/messages.hpp"
#include "client/concurrently.hpp"
#include "core/config/topic_rules.hpp"

namespace moldau::mirror {

rt::task<result<topic_follower::outcome>> topic_follower::follow(topic_table sources, bool may_add_topics) {
  may_add_topics_ = may_add_topics;
  has_new_topics_ = false;
  MOLDAU_CO_TRY_ASSIGN(const topic_table copies, co_await describe_topics(destination_, options_.chosen));
  // After the topics: a promotion is recorded before its marker is removed.
  MOLDAU_CO_TRY(co_await log_.write([](const stored_state&, state_changes&) { return result<void>(); }));
  planner_.emplace(source_, destination_, log_.state(), static_cast<std::size_t>(options_.replication_factor));
  co_await confirm_changed_settings(sources, copies);
  outcome out;
  co_await client::for_each_concurrently(sources, [&](const auto& topic) -> rt::task<void> {
    const auto copy = copies.find(topic.first);
    const auto done = co_await follow_topic(topic.first, topic.second, copy == copies.end() ? nullptr : &copy->second);
    if (!done) out.problems[topic.first] = done.error().message;
  });
  for (const std::string& name : options_.named) {
    if (!sources.contains(name) && !log_.state().is_promoted(name, source_.id()))
      out.problems[name] = "the source has no such topic, or it is an internal one";
  }
  for (const auto& [name, copy] : copies) {
    if (sources.contains(name) || !copy.marker || copy.marker->source_cluster != source_.id()) continue;
    out.problems[name] = "the source no longer has it. Promote it with --force, or delete the copy";
  }
  for (const partition_ptr& copy : copier_.active_partitions()) {
    if (!sources.contains(copy->name.topic)) copier_.drop_topic(copy->name.topic);
  }
  out.has_new_topics = has_new_topics_;
  co_return out;
}

rt::task<void> topic_follower::confirm_changed_settings(topic_table& sources, const topic_table& copies) {
  unconfirmed_.clear();
  topic_table changed;
  for (const auto& [name, copy] : copies) {
    const auto source = sources.find(name);
    if (source == sources.end() || source->second.failure || !copy.mirrors(source_.id())) continue;
    if (!planner_->plan(name, source->second, &copy).changes.settings.empty()) changed.insert(*source);
  }
  const auto confirmed = co_await confirm_settings(source_, changed, persistence::once);
  for (auto& [name, topic] : changed) {
    if (confirmed) {
      sources.at(name) = std::move(topic);
    } else {
      unconfirmed_.emplace(name, confirmed.error());
    }
  }
}

/// A promotion is about one topic of the source, and not about a later one of the same name.
rt::task<result<bool>> topic_follower::is_promoted(const std::string& name, const topic_facts& source,
                                                   const topic_facts* copy) {
  if (!log_.state().is_promoted(name, source_.id())) co_return false;
  if (!are_different_topics(log_.state().promotions.at(name).source_topic, source.id)) co_return true;
  copier_.drop_topic(name);
  if (copy != nullptr) {
    co_return fail(errc::topic_already_exists,
                   "it was promoted, and the source has since created a new topic of that name, which isn't copied. "
                   "Delete that one, or exclude it");
  }
  MOLDAU_CO_TRY(co_await log_.write([&](const stored_state&, state_changes& changes) -> result<void> {
    changes.set_promotion(name, std::nullopt);
    return {};
  }));
  // Its ACLs come first, in the next round.
  has_new_topics_ = true;
  co_return true;
}

rt::task<result<void>> topic_follower::follow_topic(const std::string& name, const topic_facts& source,
                                                    const topic_facts* copy) {
  bool is_left_alone = source.mirrors(destination_.id());
  if (!is_left_alone) {
    MOLDAU_CO_TRY_ASSIGN(is_left_alone, co_await is_promoted(name, source, copy));
  }
  const bool is_sealed = copy != nullptr && copy->marker && copy->marker->is_sealed;
  if (is_left_alone) {
    copier_.drop_topic(name);
    co_return result<void>();
  }
  if (is_sealed) {
    copier_.drop_topic(name);
    co_return fail(errc::policy_violation, "it isn't copied while a promote or a rejoin holds it");
  }
  if (source.failure) co_return std::unexpected(*source.failure);
  if (copy != nullptr && copy->failure) {
    // The broker that was asked may not know a new topic yet.
    has_new_topics_ = has_new_topics_ || copy->failure->code == errc::unknown_topic_or_partition;
    co_return std::unexpected(*copy->failure);
  }
  if (!may_add_topics_ && (copy == nullptr || !copy->marker))
    co_return fail(errc::policy_violation, "it waits until the ACLs are copied");
  if (copy == nullptr) {
    copier_.drop_topic(name);
    co_return co_await create_copy(name, source);
  }
  if (auto usable = co_await check_copy(name, source, *copy); !usable) {
    copier_.drop_topic(name);
    co_return usable;
  }
  co_return co_await update_copy(name, source, *copy);
}

copy::topic_changes topic_follower::plan_changes(const std::string& name, const topic_facts& source,
                                                 const topic_facts* copy) {
  topic_planner::planned_copy planned = planner_->plan(name, source, copy);
  for (const std::string& line : planned.reports) note_once(line);
  return std::move(planned.changes);
}

void topic_follower::note_once(const std::string& line) {
  if (noted_.insert(line).second) note_(line);
}

rt::task<result<void>> topic_follower::record_origin(const std::string& name, const topic_facts& source,
                                                     const topic_facts& copy) {
  config::topic_origin origin;
  if (source.origin) origin.ancestors = source.origin->ancestors;
  origin.add_ancestor(source.id);
  if (copy.origin && copy.origin->ancestors == origin.ancestors) co_return result<void>();
  // A promotion may have come meanwhile, and its time must not be replaced by none.
  origin.copied_ms = destination_.world().wall_ms();
  const note_sink note = [this](const std::string& line) { note_once(line); };
  co_return co_await copy::write_origin(destination_, name, origin.to_text(), note);
}

rt::task<result<void>> topic_follower::create_copy(const std::string& name, const topic_facts& source) {
  copy::topic_changes topic = plan_changes(name, source, nullptr);
  MOLDAU_ASSERT(topic.is_new);
  const config::mirror_marker marker{
      .owner = destination_.owner(), .source_topic = source.id, .source_cluster = source_.id()};
  topic.settings.push_back({.name = std::string(config::mirror_property), .value = marker.to_text()});
  const auto made = co_await copy::apply_topic(destination_, name, std::move(topic));
  if (!made && made.error().code != errc::topic_already_exists) co_return std::unexpected(made.error());
  has_new_topics_ = true;
  co_return result<void>();
}

rt::task<result<void>> topic_follower::check_copy(const std::string& name, const topic_facts& source,
                                                  const topic_facts& copy) {
  const auto refuse = [](std::string why) { return fail(errc::topic_already_exists, std::move(why)); };
  if (copy.marker) {
    if (copy.marker->source_cluster != source_.id())
      co_return refuse(
          fmt::format("the destination's topic mirrors the cluster {}. Exclude it, or delete it there to have it "
                      "copied from this source",
                      copy.marker->source_cluster));
    if (!are_different_topics(copy.marker->source_topic, source.id)) co_return result<void>();
    co_return refuse(
        "it was deleted and created again at the source. Promote the copy with --force, or delete it to have the new "
        "topic copied");
  }
  if (copy.origin && std::ranges::count(copy.origin->ancestors, source.id) > 0) {
    co_return refuse(
        "the destination has promoted or restored this topic. Exclude it, or delete it there to have it mirrored "
        "again. After a failover, run 'moldau mirror rejoin' for it instead");
  }
  // A topic that never had a record is taken over, since clients and the schema registry create topics by asking.
  if (copy.partitions > source.partitions) co_return refuse("the destination has this topic, with more partitions");
  const auto ends = co_await list_offsets(destination_, partitions_of(name, copy.partitions),
                                          client::offset_spec::latest(), persistence::until_timeout);
  MOLDAU_CO_TRY(client::first_failure(ends));
  if (std::ranges::all_of(ends, [](const auto& one) { return *one.second == offset(0); })) co_return result<void>();
  co_return refuse(
      "the destination has this topic, with its own records. Delete it there or exclude it; to go back after a "
      "promotion, run 'moldau mirror rejoin'");
}

rt::task<result<std::map<std::string, error>>> topic_follower::apply_changes(
    const std::string& name, config::mirror_marker marker, std::vector<client::config_change> changes) {
  std::map<std::string, error> refused;
  // The new generation makes the controller refuse the changes if the topic was promoted meanwhile.
  ++marker.generation;
  const auto all = co_await write_marker(destination_, name, marker, changes);
  if (all) co_return refused;
  if (!config::is_rule_violation(all.error().code, all.error().message)) co_return std::unexpected(all.error());
  MOLDAU_CO_TRY(co_await write_marker(destination_, name, marker));
  for (const client::config_change& change : changes) {
    config::mirror_marker next = marker;
    ++next.generation;
    std::vector<client::config_change> alone{change};
    const auto done = co_await write_marker(destination_, name, next, std::move(alone));
    if (done) {
      marker = std::move(next);
    } else if (config::is_rule_violation(done.error().code, done.error().message)) {
      refused.emplace(change.name, done.error());
    } else {
      co_return std::unexpected(done.error());
    }
  }
  co_return refused;
}

rt::task<result<void>> topic_follower::update_copy(const std::string& name, const topic_facts& source,
                                                   const topic_facts& copy) {
  config::mirror_marker marker = copy.marker.value_or(config::mirror_marker{.generation = 0});
  marker.owner = destination_.owner();
  marker.source_cluster = source_.id();
  if (!source.id.is_zero()) marker.source_topic = source.id;
  copy::topic_changes planned = plan_changes(name, source, &copy);
  // The settings change together with the marker, and the partitions afterwards.
  std::vector<client::config_change> changes = std::exchange(planned.settings, {});
  const bool grows = planned.partitions > 0;
  // A refused setting or partition is a problem of the topic, but doesn't stop its records.
  result<void> out;
  if (const auto waiting = unconfirmed_.find(name); waiting != unconfirmed_.end()) {
    changes.clear();
    out = std::unexpected(waiting->second);
    if (copy.is_compacted() && !source.is_compacted()) {
      copier_.drop_topic(name);
      co_return out;
    }
  }
  if (marker != copy.marker || !changes.empty() || grows) {
    MOLDAU_CO_TRY_ASSIGN(const auto refused, co_await apply_changes(name, std::move(marker), std::move(changes)));
    if (const auto policy = refused.find("cleanup.policy"); policy != refused.end() && copy.is_compacted()) {
      // Compaction would remove records that the source keeps.
      copier_.drop_topic(name);
      co_return std::unexpected(policy->second);
    }
    if (!refused.empty()) out = std::unexpected(refused.begin()->second);
  }
  if (auto recorded = co_await record_origin(name, source, copy); !recorded) out = std::move(recorded);
  topic_facts copied = source;
  if (grows) {
    const auto grown = co_await copy::apply_topic(destination_, name, std::move(planned));
    if (!grown) {
      out = std::unexpected(grown.error());
      copied.partitions = copy.partitions;
    }
  }
  copier_.set_topic(name, copied, copy.id, log_.state().find_progress(name, copy.id));
  if (copy.partitions <= source.partitions) co_return out;
  co_return fail(errc::invalid_partitions, "the copy has more partitions than the source");
}

}  // namespace moldau::mirror
