#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "admin/cli/context.hpp"

/// `moldau transaction`.
namespace moldau::cli {

struct transaction_arguments {
  std::vector<std::string> ids;
  std::vector<std::string> states;
  std::vector<std::int64_t> producer_ids;
  std::optional<std::int64_t> longer_than_ms;
  std::optional<std::string> pattern;
  std::optional<std::string> topic;
  std::optional<std::int32_t> partition;
  std::optional<std::int64_t> start_offset;
  std::int64_t idle_ms = 900'000;
  /// Aborts in one partition although the coordinator knows the transaction.
  bool force = false;
};

int transaction_list(const context& in, const transaction_arguments& told);
int transaction_describe(const context& in, const transaction_arguments& told);
int transaction_fence(const context& in, const transaction_arguments& told);
int transaction_find_hanging(const context& in, const transaction_arguments& told);
int transaction_abort(const context& in, const transaction_arguments& told);

}  // namespace moldau::cli
