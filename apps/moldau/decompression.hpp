#pragma once

namespace moldau::app {

/// Connect, the console and a mirror read many users' batches, and one of those must not end the process. From this
/// call on, the size of a decompressed batch follows the process's current memory limits.
void limit_decompression();

}  // namespace moldau::app
