#include <set>

#include "admin/kafka_tools/cluster.hpp"
#include "admin/kafka_tools/output.hpp"
#include "admin/kafka_tools/tools.hpp"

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

/// A pattern of topics, and the partitions from `first` to before `end`.
struct partition_filter {
  std::string topics;
  std::int64_t first = 0;
  std::int64_t end = INT64_MAX;
};

/// Reads "TOPICS", or "TOPICS:" followed by "1", "1-3", "1-" or "-3".
result<partition_filter> parse_partition_filter(const std::string& text) {
  const std::size_t colon = text.find(':');
  partition_filter out{.topics = text.substr(0, colon)};
  const std::string range = colon == std::string::npos ? "" : text.substr(colon + 1);
  const std::size_t dash = range.find('-');
  if (!range.empty() && dash != 0) {
    MOLDAU_TRY_ASSIGN(out.first, parse_number<std::int32_t>(range.substr(0, dash), "a partition"));
    if (dash == std::string::npos) out.end = out.first + 1;
  }
  if (dash != std::string::npos && dash + 1 < range.size()) {
    MOLDAU_TRY_ASSIGN(out.end, parse_number<std::int32_t>(range.substr(dash + 1), "a partition"));
  }
  return out;
}

result<std::vector<partition_filter>> partition_filters_of(const arguments& given) {
  std::vector<partition_filter> out;
  if (given.has("topic-partitions")) MOLDAU_TRY(given.forbid("topic partitions", "topic-partitions"));
  for (const std::string& text : split(given.value("topic-partitions").value_or(""), ",")) {
    MOLDAU_TRY_ASSIGN(out.emplace_back(), parse_partition_filter(text));
  }
  const std::string topics = given.value("topic").value_or("");
  for (const std::string& text : split(given.value("partitions").value_or(""), ",")) {
    MOLDAU_TRY_ASSIGN(const std::int64_t id, parse_number<std::int32_t>(text, "--partitions"));
    out.push_back({.topics = topics, .first = id, .end = id + 1});
  }
  if (out.empty()) out.push_back({.topics = topics});
  return out;
}

result<void> run_get_offsets(const arguments& given, const environment&) {
  MOLDAU_TRY_ASSIGN(const auto spec, offset_spec_of(given.value("time").value_or("latest")));
  MOLDAU_TRY_ASSIGN(const auto filters, partition_filters_of(given));
  MOLDAU_TRY_ASSIGN(auto admin, connect_admin(given));
  std::set<topic_partition> wanted;
  for (const partition_filter& filter : filters) {
    MOLDAU_TRY_ASSIGN(const auto topics, matching_topics(admin, filter.topics, given.has("exclude-internal-topics")));
    MOLDAU_TRY_ASSIGN(const auto all, partitions_of(admin, topics));
    for (const topic_partition& one : all) {
      if (one.partition.value() >= filter.first && one.partition.value() < filter.end) wanted.insert(one);
    }
  }
  const std::vector<topic_partition> partitions(wanted.begin(), wanted.end());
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
                                        .single = "bootstrap-server broker-list command-config topic partitions "
                                                  "topic-partitions time"},
                            .run = run_get_offsets};

}  // namespace moldau::kafka_tools
