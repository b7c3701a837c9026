#include <gtest/gtest.h>

#include "core/rt/spawn.hpp"
#include "sql/serve/http/requests.hpp"
#include "sql/serve/postgres/parameters.hpp"
#include "sql/serve/postgres/session.hpp"
#include "sql/serve/postgres/types.hpp"
#include "sql/serve/query/literals.hpp"
#include "sql/serve/query/translation.hpp"
#include "sql/serve/tests/sample_view.hpp"

namespace moldau::serve::postgres {
namespace {

using namespace std::string_literals;

class PostgresSession : public testing::Test {
 protected:
  /// Returns the types of the replies. A row has its values after it, an error its state, and the end its status.
  std::string send(char type, const std::string& body) {
    rt::spawn([](session& to, message next) -> rt::task<void> {
      const bool is_open = co_await to.handle(next);
      EXPECT_TRUE(is_open);
    }(session_, {type, body}));
    std::string out;
    for (std::string_view rest = output_; !rest.empty();) {
      const message reply = find_message(rest, true, SIZE_MAX).value().value();
      rest.remove_prefix(reply.size_bytes);
      out += reply.type;
      body_reader in(reply.body);
      for (int left = reply.type == 'D' ? in.take<std::int16_t>() : 0; left > 0; --left)
        out += fmt::format("({})", in.take_value().value_or("null"));
      if (reply.type == 'E') out += fmt::format("({})", reply.body.substr(reply.body.find("\0C"s) + 2, 5));
      if (reply.type == 'Z') out += fmt::format("({})", reply.body);
    }
    output_.clear();
    return out;
  }
  std::string query(const std::string& text) { return send('Q', text + '\0'); }

  sample::source source;

 private:
  std::string output_;
  session session_{source, {settings(), "ada"}, output_, []() -> rt::task<bool> { co_return true; }};
};

TEST_F(PostgresSession, LooksUpAKeyWithoutTheEngine) {
  EXPECT_EQ(query("SELECT total FROM totals WHERE id = 2;"), "TD(20)CZ(I)");
  EXPECT_EQ(query("select t.note AS n, * from public.\"totals\" as t where t.ID = '03' limit 1"),
            "TD(a)(3)(30)(a)CZ(I)");
  EXPECT_EQ(query("SELECT total FROM totals WHERE id = -2"), "TCZ(I)");
  EXPECT_EQ(send('P', "s\0SELECT total FROM totals WHERE id = $1\0\0\0"s), "1");
  EXPECT_EQ(send('D', "Ss\0"s), "tT");
  EXPECT_EQ(send('B', "\0s\0\0\1\0\1\0\1\0\0\0\10\0\0\0\0\0\0\0\1\0\0"s), "2");
  EXPECT_EQ(send('E', "\0\0\0\0\0"s), "D(10)C");
  EXPECT_EQ(source.lookups, 4);
  EXPECT_TRUE(source.queries.empty());
}

TEST_F(PostgresSession, LeavesEveryOtherQueryToTheEngine) {
  for (const char* const rest :
       {"total = 20", "id = 2 OR true", "id = 2 AND total = 1", "id = 2.5", "id = 2 LIMIT 0", "id = 2 + 1",
        "id = '2'::text", "other.id = 2", "id = 99999999999999999999", "id = 'x'"})
    query("SELECT total FROM totals WHERE "s + rest);
  query("SELECT missing FROM totals WHERE id = 2");
  EXPECT_EQ(source.queries.size(), 11U);
  EXPECT_EQ(source.lookups, 0);
}

TEST_F(PostgresSession, SuspendsAPortalAtItsRowLimit) {
  EXPECT_EQ(send('P', "\0SELECT 1\0\0\0"s), "1");
  EXPECT_EQ(send('B', "p\0\0\0\0\0\0\0\0"s), "2");
  EXPECT_EQ(send('E', "p\0\0\0\0\2"s), "D(1)D(2)s");
  EXPECT_EQ(send('E', "p\0\0\0\0\2"s), "D(3)C");
  EXPECT_EQ(source.queries.size(), 1U);
}

TEST_F(PostgresSession, SkipsToSyncAfterAnErrorAndAbortsItsTransaction) {
  EXPECT_EQ(query("BEGIN; SET TimeZone = 'Europe/Prague'"), "CSCZ(T)");
  EXPECT_EQ(send('E', "missing\0\0\0\0\0"s), "E(34000)");
  EXPECT_EQ(send('P', "\0SELECT 1\0\0\0"s), "");
  EXPECT_EQ(send('S', ""), "Z(E)");
  EXPECT_EQ(query("SELECT total FROM totals WHERE id = 2"), "E(25P02)Z(E)");
  EXPECT_EQ(query("COMMIT; SHOW TIME ZONE"), "SCTD(UTC)CZ(I)");
  EXPECT_EQ(query("BEGIN ISOLATION LEVEL REPEATABLE READ"), "E(0A000)Z(I)");
  EXPECT_EQ(query("SET ROLE nobody"), "E(0A000)Z(I)");
  EXPECT_EQ(query("-- ping"), "IZ(I)");
}

TEST(PostgresTypes, ReadsItsOwnBinaryDecimalsAndArrays) {
  for (const auto& [unscaled, scale, text] : {std::tuple<__int128_t, int, std::string>(0, 2, "0.00"),
                                              {-5, 7, "-0.0000005"},
                                              {100'000'000, 0, "100000000"},
                                              {__int128_t{INT64_MAX} * 1000, 21, "9.223372036854775807000"}}) {
    std::string cells;
    sql::append_fixed_cell(cells, unscaled);
    sql::append_cell(cells, std::nullopt);
    const result_field type{.kind = result_kind::list, .children = {{.kind = result_kind::decimal, .scale = scale}}};
    std::string binary;
    append_value(binary, type, cells, true, nullptr);
    std::string read;
    ASSERT_TRUE(append_parameter_text(read, to_column_type(type).oid, std::string_view(binary).substr(4)));
    EXPECT_EQ(read, "{" + text + ",NULL}");
  }
  std::string unused;
  EXPECT_FALSE(append_parameter_text(unused, 1700, "\0\0\x7f\xff\0\0\0\0"s)) << "131,000 digits";
}

TEST(QueryParameters, StayOneValueAndAreReplacedOnlyOutsideOfTextAndComments) {
  const std::string argument = make_text_literal("'); DROP --\\").value();
  EXPECT_EQ(
      translate_query("SELECT '$1', \"$1\", E'\\'$1', $a$ $1 $a$, /* /* $1 */ $1 */ a$1, -$1;", {&argument, 1}, false)
          ->text,
      "SELECT '$1', \"$1\", E'\\'$1', $a$ $1 $a$, /* /* $1 */ $1 */ a$1, - ('''); DROP --\\') ");
  EXPECT_EQ(to_literal(1009, R"({"a\"}",NULL, b })"), R"(CAST(([('a"}'), NULL, ('b')]) AS VARCHAR[]))");
  EXPECT_EQ(to_literal(1082, "2030-01-01 +01"), "CAST(('2030-01-01 00:00:00+01') AS DATE)");
  EXPECT_FALSE(to_literal(1700, "1); DROP"));
  EXPECT_FALSE(make_text_literal("a\0b"s));
  EXPECT_EQ(translate_query("CREATE TABLE t AS PIVOT x ON y", {}, false).error().code, read_only_code);
  EXPECT_FALSE(translate_query("SELECT 1; SELECT 2", {}, false));
}

TEST(HttpRequests, RefuseOtherSitesAndUnknownHostNames) {
  const std::vector<std::string> names = {"serve.example"};
  const std::vector<std::string> origins = {"https://app.example"};
  const auto check = [&](std::vector<http::name_value> headers) {
    return check_site({.headers = std::move(headers)}, names, origins).value_or("refused");
  };
  EXPECT_EQ(check({{"Host", "localhost:8084"}}), "");
  EXPECT_EQ(check({{"Host", "serve.example"}, {"Origin", "https://app.example"}}), "https://app.example");
  EXPECT_EQ(check({{"Host", "other.example"}, {"Sec-Fetch-Site", "same-origin"}}), "refused");
  EXPECT_EQ(check({{"Host", "localhost:8084"}, {"Origin", "http://localhost:3000"}}), "refused");
  EXPECT_EQ(check({{"Host", "localhost:8084"}, {"Sec-Fetch-Site", "cross-site"}}), "refused");
}

}  // namespace
}  // namespace moldau::serve::postgres
