#pragma once

#include <optional>
#include <set>
#include <string>

#include "common/s3/object_store.hpp"

namespace moldau::connectors::s3 {

/// Follows the pages of a listing. After the last page it starts again.
class object_listing {
 public:
  /// Errors: the store's, after which the same page is next; and a retriable one if the pages go in a circle, after
  /// which the first page is next.
  result<object_page> next_page(object_store& store, const std::string& prefix, int keys_max);

 private:
  std::string token_;
  std::set<std::string> earlier_tokens_;
};

/// Returns the first object with this prefix. S3 may send empty pages before it, as when it skips delete markers.
[[nodiscard]] result<std::optional<listed_object>> find_first_object(object_store& store, const std::string& prefix);

}  // namespace moldau::connectors::s3
