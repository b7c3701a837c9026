#include "admin/mirror/plain/plain_topics.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/copy/applier.hpp"
#include "admin/copy/reader.hpp"
#include "core/base/nearest.hpp"

namespace moldau::mirror {

rt::task<result<topic_table>> plain_copies::describe_copies(const topic_table& sources) {
  std::vector<std::string> targets;
  for (const auto& [name, topic] : sources) targets.push_back(prefix_ + name);
  MOLDAU_CO_TRY_ASSIGN(const auto copies,
                       co_await destination_.wait(destination_.admin().describe_topics(std::move(targets))));
  topic_table out;
  for (const auto& [name, topic] : sources) {
    const auto& copy = copies.at(prefix_ + name);
    if (!copy && copy.error().code != errc::unknown_topic_or_partition)
      co_return std::unexpected(destination_.named(copy.error()));
    out[name] = copy ? topic_facts{.id = copy->id, .partitions = copy->partitions.size()} : topic_facts();
  }
  co_return out;
}

rt::task<result<void>> plain_copies::check_not_deleted(std::string name, topic_facts copy) {
  const std::string target = prefix_ + name;
  if (copy.partitions > 0 && !are_different_topics(copy.id, ids_[target])) co_return result<void>();
  if (copy.partitions == 0) {
    // A broker with outdated metadata may not know the topic, but the controller does.
    std::vector<client::new_topic> probe{{.name = target, .partitions = 1, .replication_factor = 1}};
    MOLDAU_CO_TRY_ASSIGN(const auto made,
                         co_await destination_.wait(destination_.admin().create_topics(std::move(probe), true)));
    const auto& outcome = made.at(target);
    if (!outcome && (outcome.error().code == errc::topic_already_exists || client::may_retry(outcome.error().code)))
      co_return fail(errc::leader_not_available, fmt::format("a broker of the destination doesn't know '{}'", target));
  }
  co_return fail(errc::not_found,
                 fmt::format("the destination has deleted '{}'. The next run copies it again", target));
}

rt::task<result<copy::description>> plain_copies::describe_destination(const topic_table& copies) {
  copy::description out{.parts = {copy::part::topics}, .brokers = destination_.broker_count()};
  topic_table describable;
  for (const auto& [name, topic] : copies) {
    if (topic.partitions == 0) continue;
    out.topics[prefix_ + name] = topic;
    if (!undescribable_.contains(prefix_ + name)) describable[prefix_ + name] = topic;
  }
  MOLDAU_CO_TRY_ASSIGN(describable, co_await copy::read_topic_settings(destination_, std::move(describable)));
  for (auto& [name, topic] : describable) {
    if (topic.failure && topic.failure->code == errc::topic_authorization_failed) {
      undescribable_.insert(name);
      note_(fmt::format(
          "without DescribeConfigs on '{}' at the destination, its timestamp type and retention aren't checked", name));
    }
    out.topics.at(name).settings = std::move(topic.settings);
  }
  co_return out;
}

rt::task<result<copy::description>> plain_copies::describe_source(const topic_table& sources,
                                                                  const copy::description& destination,
                                                                  const std::set<std::string>& followed) {
  copy::description out{.parts = {copy::part::topics}, .topics = sources, .brokers = source_.broker_count()};
  topic_table added;
  for (const auto& [name, topic] : sources) {
    const auto copy = destination.topics.find(prefix_ + name);
    const bool is_compared = copy != destination.topics.end() && !copy->second.settings.empty();
    if (copy == destination.topics.end() || (is_compared && !followed.contains(name))) added[name] = topic;
  }
  MOLDAU_CO_TRY_ASSIGN(added, co_await copy::read_topic_settings(source_, std::move(added)));
  for (auto& [name, topic] : added) {
    if (topic.failure && !destination.topics.contains(prefix_ + name)) co_return std::unexpected(*topic.failure);
    out.topics.at(name).settings = std::move(topic.settings);
  }
  co_return out;
}

rt::task<result<void>> plain_copies::update_copies(const topic_table& sources, const topic_table& copies,
                                                   const std::set<std::string>& followed) {
  MOLDAU_CO_TRY_ASSIGN(copy::description to, co_await describe_destination(copies));
  MOLDAU_CO_TRY_ASSIGN(const copy::description from, co_await describe_source(sources, to, followed));
  copy::ledger before;
  for (const std::string& name : followed) before.copies.insert(prefix_ + name);
  const copy::plan_request asked{.source = from,
                                 .destination = to,
                                 .before = before,
                                 .how = copy::mode::plain,
                                 .replicas = static_cast<std::size_t>(replication_factor_),
                                 .prefix = prefix_};
  MOLDAU_CO_TRY_ASSIGN(copy::plan planned, copy::make_plan(asked));
  if (planned.obstacle) co_return fail(errc::invalid_config, *planned.obstacle);
  // The second plan knows the defaults that the new topics would inherit.
  const note_sink silent = [](const std::string&) {};
  MOLDAU_CO_TRY_ASSIGN(to.previews, co_await copy::create_accepted_topics(destination_, planned.topics, silent, true));
  MOLDAU_CO_TRY_ASSIGN(planned, copy::make_plan(asked));
  for (const std::string& line : planned.reports) note_(line);
  MOLDAU_CO_TRY(co_await copy::create_accepted_topics(destination_, planned.topics, note_));
  for (const auto& [name, changes] : planned.topics) {
    if (changes.is_new) continue;
    const auto grown = co_await copy::apply_topic(destination_, name, changes);
    if (!grown) co_return fail(grown.error().code, fmt::format("making '{}': {}", name, grown.error().message));
  }
  co_return result<void>();
}

rt::task<result<copy_ids>> plain_copies::prepare(const topic_table& sources, std::set<std::string> followed) {
  if (sources.empty()) co_return copy_ids();
  MOLDAU_CO_TRY_ASSIGN(topic_table copies, co_await describe_copies(sources));
  for (const auto& [name, copy] : copies) {
    if (followed.contains(name)) MOLDAU_CO_TRY(co_await check_not_deleted(name, copy));
  }
  MOLDAU_CO_TRY(co_await update_copies(sources, copies, followed));
  // The controller responds before the brokers know the change.
  client::retry_timer timer(*destination_.cluster(), new_topic_timeout_ms);
  const auto is_short = [&](const auto& copy) { return copy.second.partitions < sources.at(copy.first).partitions; };
  while (std::ranges::any_of(copies, is_short)) {
    MOLDAU_CO_TRY_ASSIGN(copies, co_await describe_copies(sources));
    const auto left = std::ranges::find_if(copies, is_short);
    if (left == copies.end()) break;
    if (co_await timer.wait()) continue;
    co_return fail(
        errc::unknown_topic_or_partition,
        fmt::format("'{}{}' was created, but the destination's brokers don't know it yet", prefix_, left->first));
  }
  for (const auto& [name, copy] : copies) {
    if (!followed.contains(name)) ids_[prefix_ + name] = copy.id;
  }
  co_return ids_;
}

rt::task<result<void>> check_named_topics(site& source, const topic_table& sources,
                                          const std::vector<std::string>& named) {
  const auto missing = std::ranges::find_if(named, [&](const std::string& name) { return !sources.contains(name); });
  if (missing == named.end()) co_return result<void>();
  MOLDAU_CO_TRY_ASSIGN(const auto listed, co_await source.wait(source.admin().list_topics()));
  std::vector<std::string_view> known;
  for (const client::listed_topic& one : listed) {
    if (one.name == *missing && (one.is_internal || is_never_mirrored(one.name))) {
      co_return fail(errc::invalid_argument,
                     fmt::format("'{}' is an internal topic of its cluster and can't be copied", one.name));
    }
    known.push_back(one.name);
  }
  const std::string_view near = base::nearest(*missing, known);
  co_return fail(errc::unknown_topic_or_partition,
                 fmt::format("there is no topic '{}' at the source{}", *missing,
                             near.empty() ? "" : fmt::format("; did you mean '{}'?", near)));
}

}  // namespace moldau::mirror
