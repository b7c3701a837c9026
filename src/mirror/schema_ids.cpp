#include "mirror/schema_ids.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include <nlohmann/json.hpp>

#include "mirror/log_calls.hpp"
#include "wire/batch_builder.hpp"

namespace moldau::mirror {
namespace {

/// As `registry::highest_id_record` writes it.
constexpr std::string_view highest_schema_id_key = R"({"magic":0,"keytype":"NOOP"})";

std::int64_t find_schema_id(const record_view& record) {
  const auto value = nlohmann::json::parse(as_text(record.value.value_or(bytes_view())), nullptr, false);
  for (const char* name : {"id", "highestId"}) {
    if (value.contains(name) && value[name].is_number_integer()) return value[name].get<std::int64_t>();
  }
  return 0;
}

rt::task<result<void>> append_schema_id_gap(site& at) {
  const topic_partition schemas{std::string(schemas_topic), partition_id(0)};
  MOLDAU_CO_TRY_ASSIGN(const offset start, co_await find_offset(at, schemas, client::offset_spec::earliest()));
  MOLDAU_CO_TRY_ASSIGN(const offset end, co_await find_offset(at, schemas, client::offset_spec::latest()));
  std::int64_t highest = 0;
  const auto visit = [&highest](const record_view& record) { highest = std::max(highest, find_schema_id(record)); };
  MOLDAU_CO_TRY(co_await scan_all_records(at, schemas, start, end, visit));
  if (highest > INT32_MAX - (2 * reserved_schema_ids)) co_return fail(errc::invalid_record, "too few ids are left");
  const std::string value = fmt::format(R"({{"highestId":{}}})", highest + reserved_schema_ids);
  wire::batch_builder builder;
  builder.begin({.base_offset = end});
  MOLDAU_CO_TRY(builder.append(at.world().wall_ms(), as_bytes(highest_schema_id_key), as_bytes(value)));
  wire::codec_context codecs;
  MOLDAU_CO_TRY_ASSIGN(const shared_bytes batch, builder.finish(codecs));
  std::vector<std::byte> field = begin_append(end);
  field.insert(field.end(), batch.view().begin(), batch.view().end());
  std::map<topic_partition, bytes_view> appends{{schemas, field}};
  co_return client::first_failure(co_await append_batches(at, std::move(appends), persistence::once));
}

}  // namespace

rt::task<result<void>> reserve_schema_ids(site& destination) {
  client::retry_timer timer(*destination.cluster(), destination.cluster()->options().api_timeout_ms);
  while (true) {
    // A second gap after an unclear outcome does no harm. The leader refuses the append until it has seen the seal.
    auto done = co_await append_schema_id_gap(destination);
    if (done || done.error().code == errc::invalid_record) co_return done;
    if (!co_await timer.wait()) co_return done;
  }
}

}  // namespace moldau::mirror
