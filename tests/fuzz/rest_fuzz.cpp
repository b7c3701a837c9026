// The bodies of HTTP producers, with every Content-Type and on every route.

#include <cstddef>
#include <cstdint>
#include <string>

#include "core/base/assert.hpp"
#include "core/values/json.hpp"
#include "server/http_produce/json_syntax.hpp"
#include "server/http_produce/requests.hpp"
#include "server/http_produce/responses.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t size) {
  using namespace moldau;  // NOLINT(google-build-using-namespace)
  const std::string text(reinterpret_cast<const char*>(bytes), size);
  // `parse_json` also accepts a byte-order mark, and the zero bytes that end a C string.
  const bool is_wrapped = text.starts_with("\xEF") || text.ends_with('\0');
  MOLDAU_ASSERT(is_wrapped || !values::parse_json(text) || !http_produce::find_json_error(text));
  for (const char* type : {"application/json", "application/x-ndjson", "application/vnd.kafka.json.v2+json",
                           "application/vnd.kafka.binary.v2+json", "application/vnd.kafka.avro.v2+json"}) {
    const http::request request{.headers = {{"Content-Type", type}}, .body = text};
    for (const auto parse :
         {&http_produce::parse_topic_request, &http_produce::parse_v3_request, &http_produce::parse_v3_batch_request}) {
      const auto parsed = parse(request);
      if (!parsed) continue;
      static_cast<void>(http_produce::produce_response(*parsed, "cluster"));
      for (const http_produce::record& one : parsed->records) {
        MOLDAU_ASSERT(one.value.type != "JSON" || !one.value.data || !http_produce::find_json_error(*one.value.data));
        MOLDAU_ASSERT(one.key.type != "JSON" || !one.key.data || !http_produce::find_json_error(*one.key.data));
      }
    }
  }
  return 0;
}
