#include "connect/tasks/topic_rules.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "connect/tasks/chain.hpp"
#include "core/values/java_pattern.hpp"

namespace moldau::connect {
namespace {

/// Whether one of the expressions matches the whole name.
result<bool> matches_any(const std::vector<std::string>& expressions, const std::string& name) {
  for (const std::string& one : expressions) {
    const auto matching = matching_topics(one, {name});
    if (!matching) {
      return fail(errc::invalid_argument, fmt::format("'{}' in topic.creation.*: {}", one, matching.error().message));
    }
    if (!matching->empty()) return true;
  }
  return false;
}

result<bool> create_if_missing(task_status& status, client::admin& admin, const client::new_topic& wanted) {
  MOLDAU_TRY_ASSIGN(const auto described,
                    status.wait(admin.describe_topics({wanted.name}), stall::brokers, "the brokers"));
  if (described.at(wanted.name)) return false;
  MOLDAU_TRY_ASSIGN(const auto made, status.wait(admin.create_topics({wanted}), stall::brokers, "the brokers"));
  const auto& outcome = made.at(wanted.name);
  if (outcome || outcome.error().code == errc::topic_already_exists) return outcome.has_value();
  return std::unexpected(outcome.error());
}

}  // namespace

result<bool> ensure_topic(const environment& env, task_status& status, const client::new_topic& wanted) {
  MOLDAU_TRY_ASSIGN(auto options, env.worker->admin_options(env.id.connector, env.config));
  MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(std::move(options)));
  while (true) {
    const auto done = create_if_missing(status, admin, wanted);
    if (done || !done.error().retriable()) return done;
    env.say(severity::warning, fmt::format("topic {} can't be made yet: {}", wanted.name, done.error().message));
    if (!env.wishes->wait_ms(1'000)) return done;
  }
}

result<std::vector<std::string>> matching_topics(std::string_view pattern, std::vector<std::string> names) {
  MOLDAU_TRY_ASSIGN(const values::java_pattern compiled, values::java_pattern::compile(pattern));
  std::vector<std::string> out;
  for (std::string& name : names) {
    MOLDAU_TRY_ASSIGN(const bool matches, compiled.matches(name));
    if (matches) out.push_back(std::move(name));
  }
  return out;
}

result<std::optional<client::new_topic>> topic_to_make(const properties& connector, const std::string& name) {
  const properties rules = with_prefix(connector, "topic.creation.");
  if (rules.empty()) return std::nullopt;
  properties chosen = with_prefix(rules, "default.");
  chosen.erase("include");
  chosen.erase("exclude");
  for (const std::string& group : settings({}, rules).list("groups")) {
    const properties own = with_prefix(rules, group + ".");
    const settings with({}, own);
    MOLDAU_TRY_ASSIGN(const bool is_excluded, matches_any(with.list("exclude"), name));
    MOLDAU_TRY_ASSIGN(const bool is_included, matches_any(with.list("include"), name));
    if (is_excluded || !is_included) continue;
    const properties usual = chosen;
    chosen = own;
    for (const char* size : {"partitions", "replication.factor"}) {
      if (const auto found = usual.find(size); found != usual.end()) chosen.emplace(size, found->second);
    }
    break;
  }
  const settings with({}, chosen);
  client::new_topic out{.name = name,
                        .partitions = static_cast<std::int32_t>(with.integer("partitions")),
                        .replication_factor = static_cast<std::int16_t>(with.integer("replication.factor"))};
  if (out.partitions == 0) out.partitions = -1;
  if (out.replication_factor == 0) out.replication_factor = -1;
  for (const char* own : {"include", "exclude", "partitions", "replication.factor"}) chosen.erase(own);
  out.configs = {chosen.begin(), chosen.end()};
  return out;
}

}  // namespace moldau::connect
