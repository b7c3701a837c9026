#pragma once

#include <memory>

#include "core/object_store/store.hpp"

namespace moldau::object_store {

/// Errors of both: `invalid_config`.
[[nodiscard]] result<std::unique_ptr<client>> open_bucket(const options& chosen);
[[nodiscard]] result<std::unique_ptr<client>> open_folder(const options& chosen);

}  // namespace moldau::object_store
