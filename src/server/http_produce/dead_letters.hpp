#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>

#include "core/rt/task.hpp"
#include "server/http_produce/records.hpp"
#include "server/http_produce/writer.hpp"

namespace moldau::broker {
class control_plane;
}

namespace moldau::http_produce {

/// Moves the failed records of a plain request for `topic` to the topic "http-dlq.TOPIC", and sets their
/// `is_dead_letter`. The node creates that topic in its own name, with room for a body of `request_bytes_max`.
///
/// A log shipper reads only the status: after an error it drops or repeats all records, and after 200 it forgets them.
///
/// Returns the reason if a record couldn't be stored. Call it on core 0.
[[nodiscard]] rt::task<std::optional<refusal>> store_dead_letters(broker::control_plane& of, writer& with,
                                                                  const std::string& topic, std::span<record> records,
                                                                  std::size_t request_bytes_max);

}  // namespace moldau::http_produce
