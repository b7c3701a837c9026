#pragma once

#include <cstdint>

namespace moldau::sql::duck {

/// See `typed_engine::limit_allocations`.
void set_allocation_limit(std::int64_t each_bytes_max, std::int64_t total_bytes_max);

}  // namespace moldau::sql::duck
