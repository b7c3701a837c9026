#pragma once

#include "core/config/providers.hpp"

namespace moldau::cli::io {

/// This process's environment and files, for `config.providers`.
[[nodiscard]] config::provider_sources provider_sources();

}  // namespace moldau::cli::io
