#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "admin/console/json.hpp"
#include "admin/console/options.hpp"
#include "admin/console/parameters.hpp"

namespace moldau::console {

/// The routes that read records. Calls block, and any thread may make them. Each has a consumer of its own, which has
/// no group and creates no topic.
class record_browser {
 public:
  /// `admin` must outlive it. `now_ms` is a monotonic clock.
  record_browser(options chosen, client::admin& admin, std::function<std::int64_t()> now_ms);

  [[nodiscard]] result<json> list(const parameters& given) const;
  [[nodiscard]] result<json> show(const parameters& given) const;
  /// All bytes of a key or value.
  [[nodiscard]] result<std::string> download(const parameters& given) const;
  /// Calls `use` with the record that `given` names. Errors: `not_found`.
  [[nodiscard]] result<void> read_one(const parameters& given,
                                      const std::function<void(partition_id, const record_view&)>& use) const;

 private:
  options options_;
  client::admin& admin_;
  std::function<std::int64_t()> now_ms_;
};

}  // namespace moldau::console
