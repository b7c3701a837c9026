#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "admin/cli/admin/transaction_commands.hpp"
#include "admin/cli/cluster/cluster_state.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/cli/text/timestamps.hpp"

namespace moldau::cli {
namespace {

void print_transaction_rows(const context& in, const json& as_json, const table& as_table) {
  if (in.output == output_form::json) {
    print_json(as_json);
  } else {
    fmt::print("{}", as_table.to_text());
  }
}

int fence_transactional_ids(const context& in, client::admin& admin, const std::vector<std::string>& ids) {
  const auto fenced = admin.fence_producers(ids).get();
  if (!fenced) return report(in, fenced.error(), "fencing the producers");
  int code = exit_ok;
  json as_json = json::array();
  table as_table({"FENCED", "PRODUCER-ID", "NEW-EPOCH"});
  for (const auto& [id, outcome] : *fenced) {
    if (!outcome) {
      code = report(in, outcome.error(), "fencing the producer");
      continue;
    }
    as_json.push_back(
        {{"transactional_id", id}, {"producer_id", outcome->id.value()}, {"epoch", outcome->epoch.value()}});
    as_table.add({id, std::to_string(outcome->id.value()), std::to_string(outcome->epoch.value())});
  }
  if (code == exit_ok || !as_json.empty()) print_transaction_rows(in, as_json, as_table);
  return code;
}

/// Fencing creates an id that doesn't exist, so a mistyped one is refused first.
result<void> check_transactional_ids(client::admin& admin, const std::vector<std::string>& ids, bool must_be_open) {
  MOLDAU_TRY_ASSIGN(const auto described, admin.describe_transactions(ids).get());
  for (const auto& [id, known] : described) {
    if (!known) return std::unexpected(known.error());
    if (!must_be_open || known->state == "Ongoing") continue;
    return fail(errc::invalid_txn_state,
                fmt::format("transactional id '{}' has no transaction to abort: its state is {}", id, known->state));
  }
  return {};
}

result<client::open_transaction> transaction_starting_at(client::admin& admin, const topic_partition& place,
                                                         offset start) {
  MOLDAU_TRY_ASSIGN(const auto described, admin.describe_producers({place}).get());
  MOLDAU_TRY_ASSIGN(const std::vector<client::producer_state> producers, described.at(place));
  for (const client::producer_state& one : producers) {
    if (one.transaction_start != start) continue;
    return client::open_transaction{.partition = place,
                                    .producer = one.id,
                                    .epoch = producer_epoch(static_cast<std::int16_t>(one.epoch)),
                                    .coordinator_epoch = one.coordinator_epoch,
                                    .start_offset = start,
                                    .last_timestamp_ms = one.last_timestamp_ms};
  }
  return fail(errc::not_found, fmt::format("no open transaction begins at offset {} of partition {} of '{}'",
                                           start.value(), place.partition.value(), place.topic));
}

result<void> check_is_hanging(client::admin& admin, const client::open_transaction& which) {
  const client::hanging_search where{
      .topics = {which.partition.topic}, .partition = which.partition.partition, .idle_ms = 0};
  MOLDAU_TRY_ASSIGN(const auto hanging, admin.find_hanging_transactions(where).get());
  if (std::ranges::find(hanging, which.start_offset, &client::open_transaction::start_offset) != hanging.end())
    return {};
  return fail(errc::invalid_txn_state,
              fmt::format("the transaction isn't hanging: its coordinator will end it. To abort it in all partitions, "
                          "find its id with 'moldau transaction list --producer-id {}' and abort that",
                          which.producer.value()));
}

int print_open_transactions(const context& in, const std::vector<client::open_transaction>& all) {
  json as_json = json::array();
  table as_table({"TOPIC", "PARTITION", "START-OFFSET", "PRODUCER-ID", "EPOCH", "LAST-RECORD"});
  for (const client::open_transaction& one : all) {
    as_json.push_back({{"topic", one.partition.topic},
                       {"partition", one.partition.partition.value()},
                       {"start_offset", one.start_offset.value()},
                       {"producer_id", one.producer.value()},
                       {"epoch", one.epoch.value()},
                       {"last_timestamp_ms", one.last_timestamp_ms}});
    as_table.add({one.partition.topic, std::to_string(one.partition.partition.value()),
                  std::to_string(one.start_offset.value()), std::to_string(one.producer.value()),
                  std::to_string(one.epoch.value()), show_timestamp(one.last_timestamp_ms)});
  }
  print_transaction_rows(in, as_json, as_table);
  return exit_ok;
}

}  // namespace

int transaction_list(const context& in, const transaction_arguments& told) {
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  client::transaction_filter only{
      .states = told.states, .longer_than_ms = told.longer_than_ms, .id_pattern = told.pattern};
  for (const std::int64_t id : told.producer_ids) only.producers.emplace_back(id);
  const auto listed = admin->list_transactions(std::move(only)).get();
  if (!listed) return report(in, listed.error(), "listing the transactions");
  json as_json = json::array();
  table as_table({"TRANSACTIONAL-ID", "STATE", "PRODUCER-ID", "COORDINATOR"});
  for (const client::listed_transaction& one : *listed) {
    as_json.push_back({{"transactional_id", one.id},
                       {"state", one.state},
                       {"producer_id", one.producer.value()},
                       {"coordinator", one.coordinator.value()}});
    as_table.add({one.id, one.state, std::to_string(one.producer.value()), std::to_string(one.coordinator.value())});
  }
  print_transaction_rows(in, as_json, as_table);
  return exit_ok;
}

int transaction_describe(const context& in, const transaction_arguments& told) {
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const auto described = admin->describe_transactions(told.ids).get();
  if (!described) return report(in, described.error(), "describing the transactions");
  int code = exit_ok;
  json as_json = json::array();
  table as_table(
      {"TRANSACTIONAL-ID", "STATE", "PRODUCER-ID", "EPOCH", "COORDINATOR", "STARTED", "TIMEOUT-MS", "PARTITIONS"});
  for (const auto& [id, one] : *described) {
    if (!one) {
      code = report(in, one.error(), "describing the transaction");
      continue;
    }
    json partitions = json::array();
    std::vector<std::string> names;
    for (const topic_partition& place : one->partitions) {
      partitions.push_back({{"topic", place.topic}, {"partition", place.partition.value()}});
      names.push_back(fmt::format("{}-{}", place.topic, place.partition.value()));
    }
    as_json.push_back({{"transactional_id", id},
                       {"state", one->state},
                       {"producer_id", one->producer.value()},
                       {"epoch", one->epoch.value()},
                       {"coordinator", one->coordinator.value()},
                       {"start_time_ms", one->start_time_ms ? json(*one->start_time_ms) : json()},
                       {"timeout_ms", one->timeout_ms},
                       {"partitions", partitions}});
    as_table.add({id, one->state, std::to_string(one->producer.value()), std::to_string(one->epoch.value()),
                  std::to_string(one->coordinator.value()), show_timestamp(one->start_time_ms.value_or(-1)),
                  std::to_string(one->timeout_ms), names.empty() ? "-" : fmt::format("{}", fmt::join(names, ","))});
  }
  if (!as_json.empty()) print_transaction_rows(in, as_json, as_table);
  return code;
}

int transaction_fence(const context& in, const transaction_arguments& told) {
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  if (const auto known = check_transactional_ids(*admin, told.ids, false); !known) {
    return report(in, known.error(), "fencing the producers");
  }
  return fence_transactional_ids(in, *admin, told.ids);
}

int transaction_find_hanging(const context& in, const transaction_arguments& told) {
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  client::hanging_search where{.idle_ms = told.idle_ms};
  if (told.topic) where.topics.push_back(*told.topic);
  if (told.partition) where.partition = partition_id(*told.partition);
  const auto found = admin->find_hanging_transactions(std::move(where)).get();
  if (!found) return report(in, found.error(), "looking for hanging transactions");
  return print_open_transactions(in, *found);
}

int transaction_abort(const context& in, const transaction_arguments& told) {
  constexpr std::string_view doing = "aborting the transaction";
  if (told.ids.empty() && (!told.topic || !told.partition || !told.start_offset)) {
    return report_usage("name a transactional id, or a hanging transaction by --topic, --partition and --start-offset");
  }
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  if (!told.ids.empty()) {
    if (const auto open = check_transactional_ids(*admin, told.ids, true); !open)
      return report(in, open.error(), doing);
    return fence_transactional_ids(in, *admin, told.ids);
  }
  const auto which =
      transaction_starting_at(*admin, {*told.topic, partition_id(*told.partition)}, offset(*told.start_offset));
  if (!which) return report(in, which.error(), doing);
  if (const auto hanging = told.force ? result<void>() : check_is_hanging(*admin, *which); !hanging) {
    return report(in, hanging.error(), doing);
  }
  if (const auto aborted = admin->abort_transaction(*which).get(); !aborted) return report(in, aborted.error(), doing);
  return print_open_transactions(in, {*which});
}

}  // namespace moldau::cli
