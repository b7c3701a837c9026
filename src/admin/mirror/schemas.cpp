#include "admin/mirror/schemas.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "admin/copy/messages.hpp"
#include "admin/copy/planner.hpp"
#include "admin/copy/schema_table.hpp"
#include "admin/mirror/log_calls.hpp"

namespace moldau::mirror {
namespace {

rt::task<result<std::set<std::int64_t>>> read_schema_ids(site& at, topic_partition schemas, offset from) {
  std::set<std::int64_t> out;
  site_log log(at, std::move(schemas), client::isolation::read_uncommitted);
  const auto start = co_await log.find_start();
  if (!start && start.error().code == errc::unknown_topic_or_partition) co_return out;
  MOLDAU_CO_TRY(start);
  MOLDAU_CO_TRY_ASSIGN(const offset end, co_await log.find_end());
  const auto visit = [&out](const record_view& record) {
    const auto value = nlohmann::json::parse(as_text(record.value.value_or(bytes_view())), nullptr, false);
    if (value.contains("id") && value["id"].is_number_integer()) out.insert(value["id"].get<std::int64_t>());
  };
  MOLDAU_CO_TRY(co_await log.scan(std::max(from, *start), end, visit));
  co_return out;
}

/// 0 if the cluster doesn't list the registry's topic.
rt::task<result<offset>> find_registry_end(site& at) {
  MOLDAU_CO_TRY_ASSIGN(const auto listed, co_await at.wait(at.admin().list_topics()));
  if (std::ranges::count(listed, copy::registry_topic, &client::listed_topic::name) == 0) co_return offset(0);
  // Retries for an offline topic that isn't copied would hold up the others.
  std::vector<topic_partition> one{copy::registry_partition()};
  const auto ends = co_await list_offsets(at, std::move(one), client::offset_spec::latest(), persistence::once);
  co_return ends.begin()->second;
}

}  // namespace

bool mirrors_schemas(const link_record& link) {
  const std::string topic(copy::registry_topic);
  const auto chosen = name_filter::make(link.copied);
  return chosen && chosen->includes(topic).value_or(false) && !link.problems.contains("topic " + topic);
}

rt::task<result<void>> schema_check::compare(site& source, site& destination, bool are_copied) {
  MOLDAU_CO_TRY_ASSIGN(const offset source_end, co_await find_registry_end(source));
  if (source_end == offset(0)) co_return result<void>();
  MOLDAU_CO_TRY_ASSIGN(const offset destination_end, co_await find_registry_end(destination));
  if (compared_ends_ == std::pair(source_end, destination_end)) co_return result<void>();
  site_log originals(source, copy::registry_partition(), client::isolation::read_uncommitted);
  site_log present(destination, copy::registry_partition(), client::isolation::read_uncommitted);
  MOLDAU_CO_TRY_ASSIGN(copy::description from, co_await copy::read_schemas(originals, source_end));
  MOLDAU_CO_TRY_ASSIGN(const copy::description to, co_await copy::read_schemas(present, destination_end));
  if (are_copied) std::erase_if(from.schemas, [&](const auto& one) { return !to.schemas.contains(one.first); });
  const scope filters{.excluded = {std::string(copy::registry_topic)}};
  MOLDAU_CO_TRY_ASSIGN(copy::plan plan, copy::make_plan({from, to, {}, filters}));
  warnings_ = std::move(plan.reports);
  compared_ends_ = {source_end, destination_end};
  co_return result<void>();
}

rt::task<std::vector<std::string>> schema_check::run(site& source, site& destination, bool are_copied) {
  if (is_refused_) co_return warnings_;
  const auto done = co_await compare(source, destination, are_copied);
  std::vector<std::string> out = warnings_;
  if (!done && !are_copied && out.empty() && done.error().code != errc::closed)
    out.push_back("warning: _schemas isn't copied, and the schemas of both clusters can't be compared: " +
                  done.error().message);
  is_refused_ = !done && done.error().code == errc::topic_authorization_failed;
  if (is_refused_) warnings_ = out;
  co_return out;
}

rt::task<result<void>> check_late_schemas(site& source, site& destination, const stored_state& state) {
  const topic_partition schemas = copy::registry_partition();
  if (!state.is_promoted(schemas.topic, source.id()) || state.promotions.at(schemas.topic).partitions.empty())
    co_return result<void>();
  const offset shared_end = state.promotions.at(schemas.topic).partitions.front().end;
  MOLDAU_CO_TRY_ASSIGN(const auto late, co_await read_schema_ids(source, schemas, shared_end));
  if (late.empty()) co_return result<void>();
  MOLDAU_CO_TRY_ASSIGN(const auto present, co_await read_schema_ids(destination, schemas, offset(0)));
  std::vector<std::string> missing;
  for (const std::int64_t id : late) {
    if (!present.contains(id)) missing.push_back(std::to_string(id));
  }
  if (missing.empty()) co_return result<void>();
  co_return fail(
      errc::not_found,
      fmt::format("the source has given out the ids {} since '_schemas' was promoted, so copied records with "
                  "them can't be read. Register them at the destination with those ids, in IMPORT mode",
                  copy::join_some(missing)));
}

}  // namespace moldau::mirror
