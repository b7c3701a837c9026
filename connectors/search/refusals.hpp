#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/http/http_client.hpp"

namespace moldau::connectors::search {

/// An error from the cluster, for a whole request or for one item of a bulk request.
struct refusal {
  enum class kind : std::uint8_t {
    /// The cluster or the index takes nothing just now: retry.
    transient,
    /// The document's own fault: `behavior.on.malformed.documents` applies.
    malformed,
    /// The document is refused for another reason of its own.
    rejected,
    /// The index already holds this id, or a newer version of it.
    conflict,
    /// Rights, settings or a missing index. Good documents would be refused too, so the task fails.
    fatal,
    /// Only a probe can tell whether the document or the cluster is at fault.
    unknown,
  };

  int status = 0;
  std::string type = {};
  std::string reason = {};

  /// From a response that isn't about single items.
  [[nodiscard]] static refusal of(const http_response& response);

  [[nodiscard]] kind classify() const;
  /// Of a conflict: the version that the index has.
  [[nodiscard]] std::optional<std::int64_t> current_version() const;
  [[nodiscard]] std::string text() const;
  /// A retriable error if it is transient, otherwise a fatal one. `action` begins the message.
  [[nodiscard]] std::unexpected<error> to_error(const std::string& action) const;
};

}  // namespace moldau::connectors::search
