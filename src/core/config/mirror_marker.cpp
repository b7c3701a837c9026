#include "core/config/mirror_marker.hpp"

#include <fmt/format.h>

#include <charconv>

namespace moldau::config {
namespace {

/// Removes "name=value," from the front of `text`, and returns the value.
std::optional<std::string_view> take_marker_field(std::string_view& text, std::string_view prefix) {
  const std::size_t comma = text.find(',');
  if (!text.starts_with(prefix) || comma == std::string_view::npos) return std::nullopt;
  const std::string_view value = text.substr(prefix.size(), comma - prefix.size());
  text.remove_prefix(comma + 1);
  return value;
}

}  // namespace

std::string mirror_marker::to_text() const {
  return fmt::format("state={},generation={},owner={},topic={},cluster={}", is_sealed ? "sealed" : "mirroring",
                     generation, owner, source_topic.to_string(), source_cluster);
}

std::optional<mirror_marker> mirror_marker::parse(std::string_view text) {
  constexpr std::string_view cluster_prefix = "cluster=";
  const auto state = take_marker_field(text, "state=");
  const auto generation = take_marker_field(text, "generation=");
  const auto owner = take_marker_field(text, "owner=");
  const auto topic = uuid::parse(take_marker_field(text, "topic=").value_or(""));
  if ((state != "sealed" && state != "mirroring") || !generation || !owner || !topic) return std::nullopt;
  if (!text.starts_with(cluster_prefix)) return std::nullopt;
  mirror_marker out{.is_sealed = state == "sealed",
                    .owner = std::string(*owner),
                    .source_topic = *topic,
                    .source_cluster = std::string(text.substr(cluster_prefix.size()))};
  const char* end = generation->data() + generation->size();
  const auto [at, code] = std::from_chars(generation->data(), end, out.generation);
  if (code != std::errc() || at != end || out.generation < 1) return std::nullopt;
  return out;
}

std::string_view mirror_owner_of(std::string_view client_id) {
  const std::size_t at = client_id.rfind(mirror_client_infix);
  return at == std::string_view::npos ? std::string_view() : client_id.substr(at + mirror_client_infix.size());
}

result<void> check_mirror_change(std::optional<std::string_view> before, std::optional<std::string_view> after) {
  if (before == after) return {};
  const auto present = mirror_marker::parse(before.value_or(""));
  if (!after) {
    if (!present || present->is_sealed) return {};
    return fail(errc::invalid_config, "This topic is a mirror. Only 'moldau mirror promote' removes moldau.mirror.");
  }
  const auto wanted = mirror_marker::parse(*after);
  if (!wanted) return fail(errc::invalid_config, "Only 'moldau mirror' sets moldau.mirror.");
  if (wanted->generation - 1 == (present ? present->generation : 0)) return {};
  return fail(errc::invalid_config, "Another mirror or a promotion has changed moldau.mirror meanwhile.");
}

}  // namespace moldau::config
