#include <gtest/gtest.h>

#include <ostream>
#include <set>
#include <string>
#include <vector>

#include "moldau/client/admin.hpp"
#include "tests/client/cuts.hpp"

/// Connections that end in the middle of what a short round doesn't ask: a member that stays, and admin calls.
namespace moldau::client {
namespace {

using namespace std::chrono_literals;

template <typename T>
result<T> wait(playground& in, async<T> what) {
  return in.run([](async<T> inner) -> rt::task<result<T>> { co_return co_await std::move(inner); }(std::move(what)));
}

/// Polls for half a second, and until it has read so many.
std::string read_on(playground& in, consumer& from, std::vector<std::string>& into, std::size_t count) {
  const auto begun = in.simulator().now();
  while (into.size() < count || in.simulator().now() < begun + 500ms) {
    const auto got = wait(in, from.poll(100ms));
    if (!got) return got.error().message;
    for (const record_batch& batch : got->batches) {
      for (const record_view& record : batch) into.emplace_back(as_text(record.value.value_or(bytes_view())));
    }
    if (in.simulator().now() > begun + 120s) return fmt::format("read {} of {} records", into.size(), count);
  }
  return {};
}

/// A member that stays for some heartbeats, and reads on when its partition gets another leader.
std::string stay_problem(playground& in, const std::string& name) {
  const topic_partition of{name, partition_id(0)};
  if (auto made = in.cluster().create_topic({.name = name}); !made) return made.error().message;
  auto c = consumer::make({.client = in.to_cluster(),
                           .group_id = "g-" + name,
                           .offset_reset = offset_reset::earliest,
                           .auto_commit = false,
                           .session_timeout_ms = 10'000,
                           .heartbeat_interval_ms = 200,
                           .max_poll_interval_ms = 30'000})
               .value();
  if (auto done = wait(in, c.subscribe(std::vector<std::string>{name})); !done) return done.error().message;
  std::vector<std::string> read;
  std::set<std::int32_t> generations;
  for (const std::string value : {"0", "1"}) {
    if (auto done = in.cluster().append(of, {.value = value}); !done) return done.error().message;
    if (auto wrong = read_on(in, c, read, read.size() + 1); !wrong.empty()) return wrong;
    generations.insert(wait(in, c.group_metadata()).value().generation);
    const broker_id other(3 - in.cluster().leader(of).value());
    if (auto done = in.cluster().move_leader(of, other); !done) return done.error().message;
  }
  if (read != std::vector<std::string>{"0", "1"}) return "it didn't read each record once";
  if (generations.size() != 1) return "it lost its place";
  const auto closed = wait(in, c.close());
  return closed ? "" : closed.error().message;
}

std::string problem_of(const result<void>& outcome) {
  return outcome ? "" : fmt::format("{} ({})", outcome.error().message, name(outcome.error().code));
}

template <typename Key, typename T>
std::string problem_of(const result<outcomes<Key, T>>& all) {
  if (!all) return all.error().message;
  if (all->size() != 1) return "it isn't one outcome";
  const auto& outcome = all->begin()->second;
  return outcome ? "" : problem_of(std::unexpected(outcome.error()));
}

/// What an answer that was cut may have left done: then the repeated call finds nothing more to do, and says so.
template <typename T>
std::string problem_of(const result<outcomes<std::string, T>>& all, errc already_done) {
  if (all && all->size() == 1 && !all->begin()->second && all->begin()->second.error().code == already_done) return "";
  return problem_of(all);
}

/// A group without members that has committed offset 1 of a topic of its own name.
std::string make_group(playground& in, admin& by, const std::string& name) {
  const topic_partition at{name, partition_id(0)};
  if (!in.cluster().create_topic({.name = name})) return "no topic";
  return problem_of(wait(in, by.alter_group_offsets(name, {{at, {.offset = offset(1)}}})));
}

struct cut_call {
  api of;
  deed run;
  friend void PrintTo(const cut_call& one, std::ostream* to) { *to << static_cast<int>(one.of); }
};

const std::vector<cut_call> cut_calls{
    {api::metadata,
     [](playground& in, const std::string&) -> std::string {
       auto by = admin::make(in.to_cluster()).value();
       const auto all = wait(in, by.describe_log_dirs());
       return all ? "" : all.error().message;
     }},
    {api::heartbeat, stay_problem},
    {api::offset_for_leader_epoch, stay_problem},
    {api::create_topics,
     [](playground& in, const std::string& name) -> std::string {
       auto by = admin::make(in.to_cluster()).value();
       const auto made = wait(in, by.create_topics({{.name = name, .partitions = 2}}));
       if (auto wrong = problem_of(made, errc::topic_already_exists); !wrong.empty()) return wrong;
       return in.cluster().leader({name, partition_id(1)}) == no_broker ? "the topic isn't there" : "";
     }},
    {api::delete_topics,
     [](playground& in, const std::string& name) -> std::string {
       if (!in.cluster().create_topic({.name = name})) return "no topic";
       auto by = admin::make(in.to_cluster()).value();
       const auto gone = wait(in, by.delete_topics({name}));
       if (auto wrong = problem_of(gone, errc::unknown_topic_or_partition); !wrong.empty()) return wrong;
       return in.cluster().leader({name, partition_id(0)}) == no_broker ? "" : "the topic is there";
     }},
    {api::create_partitions,
     [](playground& in, const std::string& name) -> std::string {
       if (!in.cluster().create_topic({.name = name})) return "no topic";
       auto by = admin::make(in.to_cluster()).value();
       const auto grown = wait(in, by.create_partitions({{name, {.total = 3}}}));
       if (auto wrong = problem_of(grown, errc::invalid_partitions); !wrong.empty()) return wrong;
       return in.cluster().leader({name, partition_id(2)}) == no_broker ? "the topic hasn't grown" : "";
     }},
    {api::incremental_alter_configs,
     [](playground& in, const std::string& name) -> std::string {
       if (!in.cluster().create_topic({.name = name})) return "no topic";
       auto by = admin::make(in.to_cluster()).value();
       return problem_of(wait(in, by.alter_configs({{{.name = name}, {{.name = "retention.ms", .value = "1000"}}}})));
     }},
    {api::describe_configs,
     [](playground& in, const std::string& name) -> std::string {
       if (!in.cluster().create_topic({.name = name, .configs = {{"retention.ms", "1000"}}})) return "no topic";
       auto by = admin::make(in.to_cluster()).value();
       return problem_of(wait(in, by.describe_configs({{.name = name}})));
     }},
    {api::list_config_resources,
     [](playground& in, const std::string&) -> std::string {
       auto by = admin::make(in.to_cluster()).value();
       const auto all = wait(in, by.list_config_resources());
       return all ? "" : all.error().message;
     }},
    {api::delete_records,
     [](playground& in, const std::string& name) -> std::string {
       const topic_partition of{name, partition_id(0)};
       if (!in.cluster().create_topic({.name = name}) || !in.cluster().append(of, {.value = "a"})) return "no record";
       auto by = admin::make(in.to_cluster()).value();
       if (auto wrong = problem_of(wait(in, by.delete_records({{of, offset(1)}}))); !wrong.empty()) return wrong;
       return in.cluster().start_offset(of) == offset(1) ? "" : "the record is there";
     }},
    {api::list_groups,
     [](playground& in, const std::string&) -> std::string {
       auto by = admin::make(in.to_cluster()).value();
       const auto all = wait(in, by.list_groups());
       return all ? "" : all.error().message;
     }},
    {api::describe_groups,
     [](playground& in, const std::string& name) -> std::string {
       auto by = admin::make(in.to_cluster()).value();
       if (auto wrong = make_group(in, by, name); !wrong.empty()) return wrong;
       return problem_of(wait(in, by.describe_groups({name})));
     }},
    {api::delete_groups,
     [](playground& in, const std::string& name) -> std::string {
       auto by = admin::make(in.to_cluster()).value();
       if (auto wrong = make_group(in, by, name); !wrong.empty()) return wrong;
       const auto gone = wait(in, by.delete_groups({name}));
       if (auto wrong = problem_of(gone, errc::group_id_not_found); !wrong.empty()) return wrong;
       return in.cluster().group(name).state == "Dead" ? "" : "the group is there";
     }},
    {api::offset_delete,
     [](playground& in, const std::string& name) -> std::string {
       auto by = admin::make(in.to_cluster()).value();
       if (auto wrong = make_group(in, by, name); !wrong.empty()) return wrong;
       const topic_partition at{name, partition_id(0)};
       if (auto wrong = problem_of(wait(in, by.delete_group_offsets(name, {at}))); !wrong.empty()) return wrong;
       return in.cluster().committed(name).empty() ? "" : "the offset is there";
     }},
    {api::describe_log_dirs,
     [](playground& in, const std::string&) -> std::string {
       auto by = admin::make(in.to_cluster()).value();
       return problem_of(wait(in, by.describe_log_dirs({broker_id(1)})));
     }},
    {api::describe_quorum,
     [](playground& in, const std::string&) -> std::string {
       auto by = admin::make(in.to_cluster()).value();
       const auto found = wait(in, by.describe_quorum());
       return found ? "" : found.error().message;
     }},
    {api::update_features,
     [](playground& in, const std::string&) -> std::string {
       auto by = admin::make(in.to_cluster()).value();
       return problem_of(wait(in, by.update_features({{.feature = "group.version", .level = 1}})));
     }},
    {api::describe_cluster,
     [](playground& in, const std::string&) -> std::string {
       auto by = admin::make(in.to_cluster()).value();
       const auto found = wait(in, by.describe_cluster());
       return found ? "" : found.error().message;
     }},
};

class ClientCallCut : public ::testing::TestWithParam<cut_call> {};

TEST_P(ClientCallCut, GetsOverAnAnswerThatIsCutAtAnyByte) {
  cut_at_every_byte(fault::kind::cut_response, GetParam().of, GetParam().run, 2);
}

TEST_P(ClientCallCut, GetsOverARequestThatIsCutAtAnyByte) {
  cut_at_every_byte(fault::kind::cut_request, GetParam().of, GetParam().run, 2);
}

INSTANTIATE_TEST_SUITE_P(EachKind, ClientCallCut, ::testing::ValuesIn(cut_calls),
                         [](const auto& call) { return "Api" + text_of(call.param.of); });

}  // namespace
}  // namespace moldau::client
