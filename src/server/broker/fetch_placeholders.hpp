#pragma once

#include <cstdint>
#include <string_view>

#include "server/storage/log.hpp"

namespace moldau::metadata {
class image;
}

/// Mirrors and restores write batches without records in the place of markers and aborted batches. Several clients
/// can't read those: they report errors, spin, repeat the topic or crash. So consumers get each such placeholder as a
/// commit marker without a producer id, with the same offsets and time. The log keeps the placeholder.
namespace moldau::broker {

/// A cheap check that never waits. Of a file, it reads only the first header: placeholders can follow a copied batch,
/// and any batch that is older than the topic's last promotion or restore.
[[nodiscard]] bool may_have_placeholders(const storage::read_result& records, const metadata::image& image,
                                         std::string_view topic);

/// Replaces the placeholders of a read from `log`. It may drop batches at the end, and then returns true.
/// `wanted` is that read's request.
[[nodiscard]] rt::task<bool> replace_placeholders(storage::log& log, storage::read_result& records,
                                                  storage::read_options wanted);

}  // namespace moldau::broker
