#include <set>

#include "kafka_tools/cluster.hpp"
#include "kafka_tools/output.hpp"
#include "kafka_tools/tools.hpp"

namespace moldau::kafka_tools {
namespace {

result<client::offset_spec> offset_spec_of(const std::string& time) {
  if (time == "latest") return client::offset_spec::latest();
  if (time == "earliest") return client::offset_spec::earliest();
  if (time == "max-timestamp") return client::offset_spec::max_timestamp();
  if (time == "earliest-local") return client::offset_spec::earliest_local();
  if (time == "latest-tiered") return client::offset_spec::latest_tiered();
  MOLDAU_TRY_ASSIGN(const auto ms, parse_number<std::int64_t>(time, "--time"));
  return client::offset_spec::at(ms);
}

result<void> run_get_offsets(const arguments& given, const environment&) {
  MOLDAU_TRY_ASSIGN(const auto spec, offset_spec_of(given.value("time").value_or("latest")));
  std::set<std::int32_t> wanted;
  for (const std::string& text : split(given.value("partitions").value_or(""), ",")) {
    MOLDAU_TRY_ASSIGN(const auto id, parse_number<std::int32_t>(text, "--partitions"));
    wanted.insert(id);
  }
  MOLDAU_TRY_ASSIGN(auto admin, connect_admin(given));
  MOLDAU_TRY_ASSIGN(const auto topics,
                    matching_topics(admin, given.value("topic").value_or(""), given.has("exclude-internal-topics")));
  MOLDAU_TRY_ASSIGN(auto partitions, partitions_of(admin, topics));
  std::erase_if(partitions,
                [&](const auto& one) { return !wanted.empty() && !wanted.contains(one.partition.value()); });
  if (partitions.empty()) return usage_error("Could not match any topic-partitions with the specified filters");
  MOLDAU_TRY_ASSIGN(const auto offsets, all_values(list_offsets(admin, partitions, spec)));
  for (const auto& [at, found] : offsets) {
    if (found.offset != no_offset) print_out("{}:{}:{}\n", at.topic, at.partition.value(), found.offset.value());
  }
  return {};
}

}  // namespace

const tool get_offsets_tool{.name = "kafka-get-offsets",
                            .options = {.flags = "exclude-internal-topics",
                                        .single = "bootstrap-server broker-list command-config topic partitions time"},
                            .run = run_get_offsets};

}  // namespace moldau::kafka_tools
