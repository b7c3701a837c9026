// What the clients of `moldau serve` send. The first byte chooses the part:
//   s  a startup message of PostgreSQL's protocol
//   p  the messages of a session: every reply is well-formed, and every parameter stays one value
//   h  two HTTP requests: the shortcut for repeated headers agrees with the parser
//   b  a query's body and a key

#include <string>
#include <vector>

#include "core/http/codec.hpp"
#include "core/rt/spawn.hpp"
#include "fuzz.hpp"
#include "sql/serve/http/requests.hpp"
#include "sql/serve/postgres/session.hpp"
#include "sql/serve/postgres/startup.hpp"
#include "sql/serve/query/translation.hpp"
#include "sql/serve/tests/sample_view.hpp"

namespace {

using namespace moldau;         // NOLINT
using namespace moldau::serve;  // NOLINT

constexpr std::size_t input_bytes_max = 4096;

/// A literal has only the words of casts and constants, and closes all that it opens.
void check_query(const query_request& request) {
  std::vector<token> tokens;
  for (const std::string& argument : request.arguments) {
    split_tokens(argument, tokens);
    int depth = 0;
    for (const token& one : tokens) {
      depth += one.is("(") ? 1 : one.is(")") ? -1 : 0;
      MOLDAU_ASSERT(depth > 0 || &one == tokens.data() || &one == &tokens.back() || tokens.size() == 1);
      MOLDAU_ASSERT(one.kind != token_kind::other_string && one.kind != token_kind::parameter && !one.is(";"));
    }
    MOLDAU_ASSERT(depth == 0);
  }
  std::ignore = translate_query(request.text, request.arguments, request.is_postgres);
}

rt::task<void> run_session(std::string_view input) {
  static sample::source source;
  source.queries.clear();
  std::string output;
  postgres::session session(source, {postgres::settings(), "ada"}, output, []() -> rt::task<bool> { co_return true; });
  for (bool is_open = true; is_open;) {
    const auto next = postgres::find_message(input, true, input_bytes_max);
    if (!next || !*next) break;
    is_open = co_await session.handle(**next);
    input.remove_prefix((*next)->size_bytes);
  }
  for (std::string_view rest = output; !rest.empty();)
    rest.remove_prefix(postgres::find_message(rest, true, SIZE_MAX).value().value().size_bytes);
  for (const query_request& request : source.queries) check_query(request);
}

void compare_heads(std::string_view input) {
  const auto parse = [](http::request_parser& parser, std::string_view text) {
    std::size_t size = 0;
    return parser.feed_header(as_bytes(text), size) == http::request_parser::state::done && parser.is_done() ? size : 0;
  };
  http::request_parser first(2 * input_bytes_max, input_bytes_max);
  const std::size_t size = parse(first, input);
  if (size == 0) return;
  repeated_head head;
  head.remember(input.substr(0, size));
  const auto found = head.find(input.substr(size));
  if (!found) return;
  http::request_parser second(2 * input_bytes_max, input_bytes_max);
  MOLDAU_ASSERT(parse(second, input.substr(size)) == found->size_bytes);
  MOLDAU_ASSERT(second.target_text() == found->target && second.head().headers == first.head().headers);
  std::ignore = check_site(second.head(), {}, {});
  std::ignore = read_basic_login(second.head().header("Authorization").value_or(""));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0 || size > input_bytes_max) return 0;
  const std::string_view input(reinterpret_cast<const char*>(data) + 1, size - 1);
  if (data[0] == 's') std::ignore = postgres::parse_startup(input);
  if (data[0] == 'p') rt::spawn(run_session(input));
  if (data[0] == 'h') compare_heads(input);
  if (data[0] == 'b') {
    if (const auto request = read_query_body(input)) check_query(*request);
    std::ignore = read_key_parameter(std::string(input), 2);
  }
  return 0;
}
