#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"

/// The contract between `moldau mirror --keep-offsets` and the brokers. docs/internals/mirror.md has the design.
namespace moldau::config {

/// The topic property that makes a topic a mirror. It isn't in the table of properties: only mirrored topics show it.
inline constexpr std::string_view mirror_property = "moldau.mirror";
/// The destination's topic for the mirror's own state.
inline constexpr std::string_view mirror_state_topic = "__moldau_mirror";
/// A mirror's client id ends with this and its owner token, so that brokers can fence each of its requests.
inline constexpr std::string_view mirror_client_infix = "@moldau-mirror-";

/// The value of `moldau.mirror`. While a topic has one, only its owner may change its records.
struct mirror_marker {
  /// A sealed topic is being promoted or rejoined. Mirrors don't claim it.
  bool is_sealed = false;
  /// Each change raises it by one, so a writer that has missed a change is refused.
  std::int64_t generation = 1;
  /// The token of one process. Empty while the topic waits for a mirror.
  std::string owner;
  /// Zero if the source has no topic ids.
  topic_id source_topic;
  std::string source_cluster;

  [[nodiscard]] std::string to_text() const;
  [[nodiscard]] static std::optional<mirror_marker> parse(std::string_view text);
  friend bool operator==(const mirror_marker&, const mirror_marker&) = default;
};

/// The owner token in a client id; empty for other clients.
[[nodiscard]] std::string_view mirror_owner_of(std::string_view client_id);

/// The controller's rule for a change of the property, where no value means that it is absent.
/// Errors: `invalid_config`.
[[nodiscard]] result<void> check_mirror_change(std::optional<std::string_view> before,
                                               std::optional<std::string_view> after);

}  // namespace moldau::config
