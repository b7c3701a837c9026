#pragma once

#include <string_view>

#include "core/http/message.hpp"
#include "server/http_produce/records.hpp"

namespace moldau::http_produce {

/// `code` is an HTTP status or an `error_code`.
[[nodiscard]] http::response error_response(int code, std::string_view message);
[[nodiscard]] http::response error_response(const refusal& why);

/// The status is 200 only if every record is acknowledged or a dead letter, because many senders read nothing else.
/// Otherwise it is that of a failure. The body has each record's outcome. A v2 request gets 200 with refused records
/// too, and a v3 batch always has 207.
[[nodiscard]] http::response produce_response(const parsed_request& done, std::string_view cluster_id);

/// Whether a response reports each record of a v3 request, rather than refusing the request as a whole.
[[nodiscard]] bool has_v3_reports(const http::response& response);

/// Whether a plain or v2 request has some records that are written, while all others have failed for good.
[[nodiscard]] bool has_refused_some_records(const parsed_request& done);
/// For a plain or v2 request that was refused before any record was sent.
[[nodiscard]] http::response nothing_written_response(const parsed_request& refused, const refusal& why);

}  // namespace moldau::http_produce
