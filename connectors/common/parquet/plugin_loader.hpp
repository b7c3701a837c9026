#pragma once

#include "moldau/core/result.hpp"

namespace moldau::connectors::parquet_format {

/// Loads the Parquet plug-in from the folder `parquet` beside the calling connector, and returns one of its functions.
/// The plug-in stays loaded. Errors are fatal, and say how to get it.
[[nodiscard]] result<void*> find_plugin_entry(const char* name);

}  // namespace moldau::connectors::parquet_format
