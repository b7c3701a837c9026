#include "server/broker/topic_view.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <variant>
#include <vector>

#include "core/config/definition.hpp"
#include "core/config/topic_rules.hpp"
#include "core/config/value.hpp"
#include "server/balance/throttles.hpp"

namespace moldau::broker {
namespace {

throttled_partitions read_throttled(const metadata::config_map& set, std::string_view property, broker_id self) {
  throttled_partitions out;
  const auto found = set.find(property);
  if (found == set.end()) return out;
  // This checks that each entry is "*" or two numbers.
  const auto parsed = config::parse_value(*config::find_topic_definition(property), found->second);
  if (!parsed) return out;
  for (const std::string& entry : std::get<std::vector<std::string>>(*parsed)) {
    if (entry == "*") {
      out.are_all = true;
    } else if (std::stoi(entry.substr(entry.find(':') + 1)) == self.value()) {
      out.listed.emplace(std::stoi(entry));
    }
  }
  return out;
}

std::optional<config::mirror_marker> read_mirror_marker(const metadata::config_map& set) {
  const auto found = set.find(config::mirror_property);
  if (found == set.end()) return std::nullopt;
  // A value of a later release fences every writer.
  return config::mirror_marker::parse(found->second).value_or(config::mirror_marker{.is_sealed = true});
}

}  // namespace

bool is_internal_topic(std::string_view name) {
  static constexpr std::array internal{std::string_view("__consumer_offsets"), std::string_view("__transaction_state"),
                                       std::string_view("__share_group_state")};
  return std::ranges::find(internal, name) != internal.end();
}

std::optional<wire::codec> topic_view::stored_codec() const {
  switch (config.compression) {
    case config::topic_compression::producer:
      return std::nullopt;
    case config::topic_compression::uncompressed:
      return wire::codec::none;
    case config::topic_compression::gzip:
      return wire::codec::gzip;
    case config::topic_compression::snappy:
      return wire::codec::snappy;
    case config::topic_compression::lz4:
      return wire::codec::lz4;
    case config::topic_compression::zstd:
      return wire::codec::zstd;
  }
  return std::nullopt;
}

wire::compression topic_view::stored_compression() const {
  const wire::codec type = stored_codec().value_or(wire::codec::none);
  switch (type) {
    case wire::codec::gzip:
      return {type, config.compression_gzip_level};
    case wire::codec::lz4:
      return {type, config.compression_lz4_level};
    case wire::codec::zstd:
      return {type, config.compression_zstd_level};
    default:
      return wire::compression::of(type);
  }
}

bool topic_view::fences_mirror(std::string_view client_id) const {
  const std::string_view owner = config::mirror_owner_of(client_id);
  return !owner.empty() && (mirror ? mirror->owner != owner : name != config::mirror_state_topic);
}

result<void> topic_view::check_writer(std::string_view client_id) const {
  if (fences_mirror(client_id)) {
    return fail(errc::policy_violation, fmt::format("Topic {} was promoted, or belongs to another mirror.", name));
  }
  if (!mirror || !config::mirror_owner_of(client_id).empty()) return {};
  return fail(errc::policy_violation,
              fmt::format("Topic {} is a read-only mirror of cluster {}. 'moldau mirror promote' opens it for writing.",
                          name, mirror->source_cluster));
}

topic_view make_topic_view(const metadata::topic& topic, const metadata::image& image,
                           const config::broker_config& broker) {
  const metadata::config_map& set = image.config_of(metadata::config_resource_type::topic, topic.name);
  return {.name = topic.name,
          .id = topic.id,
          .partitions = static_cast<std::int32_t>(topic.partitions.size()),
          .internal = is_internal_topic(topic.name),
          .config = config::effective_topic_config(broker, set),
          .throttled_as_leader = read_throttled(set, balance::leader_throttled_replicas, broker.node_id()),
          .throttled_as_follower = read_throttled(set, balance::follower_throttled_replicas, broker.node_id()),
          .mirror = read_mirror_marker(set),
          .validation = config::is_cluster_topic(broker, topic.name) ? config::schema_validation()
                                                                     : config::schema_validation_of(set)};
}

}  // namespace moldau::broker
