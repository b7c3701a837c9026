#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "types.hpp"

namespace moldau::connectors::iceberg {

/// Iceberg's properties for storage, such as "s3.endpoint".
struct storage_access {
  connect::properties common = {};
  /// Credentials from the catalog, by the prefix of locations. The longest one that matches applies.
  std::map<std::string, connect::properties> by_prefix = {};
};

/// Reads and writes whole files. Use it from one thread at a time.
class file_store {
 public:
  virtual ~file_store() = default;

  /// The file is durable once this returns.
  virtual result<void> write(const storage_access& access, const std::string& location, std::string_view bytes) = 0;
  /// Errors: `errc::not_found`, among others.
  virtual result<std::string> read(const storage_access& access, const std::string& location) = 0;
};

/// For locations in S3 and in local folders. `context` ends requests when the task stops; it may be null.
[[nodiscard]] std::unique_ptr<file_store> make_file_store(const connect::worker_context* context);

/// Whether the store follows this property.
[[nodiscard]] bool is_storage_property(std::string_view name);
/// Errors are fatal, and name the property at fault.
[[nodiscard]] result<void> check_storage_properties(const connect::properties& given);

/// 32 random hexadecimal digits.
[[nodiscard]] std::string unique_name();
/// A random positive number.
[[nodiscard]] std::int64_t unique_number();

}  // namespace moldau::connectors::iceberg
