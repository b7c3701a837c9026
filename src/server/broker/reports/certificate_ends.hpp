#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace moldau::broker {

class control_plane;

/// The end of a listener's certificate, or of an authority that the listener relies on.
struct certificate_end {
  std::string listener;
  std::string subject;
  bool is_authority = false;
  /// Negative once it has expired.
  std::int64_t left_ms = 0;
  /// A warning is due while less than this is left.
  std::int64_t notice_ms = 0;
};

/// Of all the node's listeners. Call on core 0, once the node has its configuration.
[[nodiscard]] std::vector<certificate_end> list_certificate_ends(control_plane& node);

/// A sentence with the remedy; empty while the end is far.
[[nodiscard]] std::string describe_near_end(const certificate_end& of);

}  // namespace moldau::broker
