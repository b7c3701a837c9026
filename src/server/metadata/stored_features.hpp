#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "moldau/core/bytes.hpp"
#include "moldau/core/result.hpp"

namespace moldau::metadata {

/// The last level of each feature in a metadata log. A node checks them before it writes to that log.
class stored_features {
 public:
  /// Takes the log's records in order, and ignores all but feature levels.
  void observe(bytes_view record);
  [[nodiscard]] bool empty() const { return levels_.empty(); }
  /// Errors: `unsupported_version`, which names each feature whose level this release can't serve.
  [[nodiscard]] result<void> check_supported() const;

 private:
  std::map<std::string, std::int16_t> levels_;
};

}  // namespace moldau::metadata
