#pragma once

#include <optional>

#include "connect/transforms/batch_transform.hpp"
#include "core/values/placeholder.hpp"
#include "sql/query/record_builder.hpp"
#include "sql/query/record_query.hpp"

namespace moldau::connect {

/// Filters and reshapes records with one `SELECT`.
class sql_transform : public batch_transform {
 public:
  static config_definition definition();
  result<void> configure(const settings& with) override;
  result<std::vector<result<bool>>> apply_all(std::span<record* const> records) override;
  std::vector<std::string> take_warnings() override { return query_->checker().take_warnings(); }

 private:
  [[nodiscard]] result<bool> pass_tombstone() const;

  values::value_placeholder placeholder_;
  std::optional<moldau::sql::record_query> query_;
  std::optional<moldau::sql::record_builder> builder_;
};

}  // namespace moldau::connect
