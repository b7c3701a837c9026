#include "core/schema/client/time_units.hpp"

#include <fmt/format.h>

#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "core/schema/avro_codec.hpp"

namespace moldau::schema {
namespace {

/// Empty for a plain number, and for other types.
std::string_view time_unit_of(const avro::type& of) {
  if (of.kind != avro::kind::int32 && of.kind != avro::kind::int64) return {};
  const std::string_view name = of.properties["connect.name"].text();
  if (name == "io.debezium.time.Date") return "date";
  if (name == "io.debezium.time.Timestamp") return "timestamp-millis";
  if (name == "io.debezium.time.MicroTimestamp") return "timestamp-micros";
  if (name == "io.debezium.time.NanoTimestamp") return "timestamp-nanos";
  return of.properties["logicalType"].text();
}

}  // namespace

result<void> check_time_units(const avro::type& reader, const avro::type& writer) {
  struct type_pair {
    const avro::type* ours;
    const avro::type* theirs;
    std::string_view field;
  };
  std::vector<type_pair> pending{{&reader, &writer, {}}};
  std::set<std::pair<const avro::type*, const avro::type*>> seen;
  while (!pending.empty()) {
    const auto [ours, theirs, field] = pending.back();
    pending.pop_back();
    if (ours == nullptr || theirs == nullptr || !seen.emplace(ours, theirs).second) continue;
    const std::string_view wanted = time_unit_of(*ours);
    const std::string_view given = time_unit_of(*theirs);
    if (!wanted.empty() && !given.empty() && wanted != given) {
      return fail(errc::malformed,
                  fmt::format("{} is a {} in the schema, and a {} in the program: use the std::chrono type of the "
                              "schema's unit",
                              field.empty() ? "the value" : fmt::format("field '{}'", field), given, wanted));
    }
    // A wider union is a generic value, and no `std::chrono` type.
    if (!ours->is_simple_union()) continue;
    for (const avro::type* each : ours->branches) pending.push_back({each, theirs, field});
    for (const avro::type* each : theirs->branches) pending.push_back({ours, each, field});
    pending.push_back({ours->items, theirs->items, field});
    if (theirs->kind != avro::kind::record) continue;
    for (const avro::field& each : ours->fields) {
      const auto source = avro::matching_field(each, *theirs);
      if (source) pending.push_back({each.type, theirs->fields[*source].type, each.name.text()});
    }
  }
  return {};
}

}  // namespace moldau::schema
