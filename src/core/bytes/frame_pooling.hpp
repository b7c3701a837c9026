#pragma once

namespace moldau::bytes {

/// Whether each outbound connection keeps its large response buffers for reuse, as it does by default. A node turns
/// this off for its process: its connections multiply with cores and brokers, and its allocator is tuned to reuse
/// large blocks. Thread safe.
[[nodiscard]] bool is_frame_pooling_enabled();
void disable_frame_pooling();

}  // namespace moldau::bytes
