#pragma once

#include <memory>
#include <span>

#include "admin/cli/commands.hpp"
#include "moldau/client/consumer.hpp"

namespace moldau::cli {

/// The condition of `consume --where`.
class record_filter {
 public:
  virtual ~record_filter() = default;
  /// Tests all records of a poll. Errors: the registry's.
  [[nodiscard]] virtual result<void> evaluate(std::span<const client::record_batch> batches) = 0;
  /// Call it once for each of those records, in their order. Errors: the condition fails for this record.
  [[nodiscard]] virtual result<bool> take_outcome() = 0;
};

[[nodiscard]] result<std::unique_ptr<record_filter>> open_record_filter(const context& in,
                                                                        const consume_arguments& arguments);

}  // namespace moldau::cli
