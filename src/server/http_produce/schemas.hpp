#pragma once

#include <functional>
#include <span>
#include <string>

#include "core/http/client.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "server/http_produce/records.hpp"
#include "server/http_produce/request_time.hpp"
#include "server/storage/async_mutex.hpp"

namespace moldau::http_produce {

/// Sends a request to the schema registry, with the rights of the producer's user.
using registry_call = std::function<rt::task<http::response>(http::outgoing_request)>;

/// Finds or registers the schemas that the records name, and encodes their keys and values in the registry's wire
/// format. Sets `failure` on the records for which that fails. `registry` is empty if the node has none.
/// A parsed schema takes many times the memory of its text, so a large one is used only with `large_schemas` held.
[[nodiscard]] rt::task<void> encode_with_schemas(rt::world& world, const registry_call& registry,
                                                 storage::async_mutex& large_schemas, const std::string& topic,
                                                 std::span<record> records, request_time& time);

}  // namespace moldau::http_produce
