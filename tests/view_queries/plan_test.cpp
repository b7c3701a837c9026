#include <gmock/gmock.h>

#include "checked_view.hpp"
#include "sql/views/row_order.hpp"

namespace moldau::views::test {
namespace {

using testing::Contains;
using testing::HasSubstr;

result<plan> plan_query(const std::string& query) {
  memory_topics topics;
  return plan_view(topics, query, "UTC");
}

TEST(ViewPlan, RefusesByNameWhatCannotStayRight) {
  const std::pair<const char*, const char*> refusals[] = {
      {"SELECT a, random() FROM e", "random()"},
      {"SELECT age(t) FROM e", "age()"},
      {"SELECT a, now() FROM e", "now() here"},
      {"SELECT a FROM e WHERE date_diff('week', t, now()) > 1", "on one side"},
      {"SELECT max(now() - t) FROM e", "now() here"},
      {"SELECT a FROM e WHERE t > TRY(now())", "TRY"},
      {"SELECT a, last(s) FROM e GROUP BY a", "last() without an order"},
      {"SELECT lag(s) OVER (PARTITION BY a) FROM e", "lag() over a window without an order"},
      {"SELECT a FROM e LIMIT 3", "LIMIT without an order"},
      {"SELECT a FROM e JOIN 'rates.csv' USING (s)", "--into"},
      {"SELECT a FROM read_csv('x')", "--into"},
      {"FROM tail('e', 3)", "tail()"},
      {"SELECT a FROM e USING SAMPLE 10", "sample"},
      {"SELECT count(*) FROM e GROUP BY s COLLATE nocase", "COLLATE"},
      {"WITH RECURSIVE r(n) AS (SELECT a FROM e UNION SELECT n + 1 FROM r WHERE n < 5) FROM r", "recursive"},
      {"SELECT a FROM lookup('u')", "latest()"},
      {"SELECT e.a FROM lookup('u') u LEFT JOIN e USING (a)", "lookup()"},
      {"SELECT a FROM e UNION ALL SELECT a FROM lookup('u')", "lookup()"},
      {"SELECT a::VARIANT FROM e", "VARIANT"},
      {"SELECT 1", "topic"},
      {"SELECT missing FROM e", "missing"},
  };
  for (const auto& [query, words] : refusals) {
    const auto planned = plan_query(query);
    ASSERT_FALSE(planned) << query;
    EXPECT_EQ(planned.error().code, errc::invalid_request) << query;
    EXPECT_THAT(planned.error().message, HasSubstr(words)) << query;
  }
}

TEST(ViewPlan, TakesTheKeyFromTheQuery) {
  const std::pair<const char*, const char*> keys[] = {
      {"SELECT count(*), s, a FROM e GROUP BY ALL ORDER BY 1 DESC", "key: s, a"},
      {"SELECT DISTINCT s FROM e", "key: s"},
      {"SELECT _key, a FROM latest('o') WHERE b > 0", "key: _key"},
      {"SELECT o._key, u.s FROM latest('o') o LEFT JOIN latest('u') u ON o.s = u._key", "key: _key"},
      {"SELECT a, s FROM e QUALIFY row_number() OVER (PARTITION BY a ORDER BY t DESC) = 1", "key: a"},
      {"SELECT a, s, row_number() OVER (PARTITION BY a ORDER BY t) AS n FROM e QUALIFY n <= 3", "key: a, n"},
      {"SELECT count(*) FROM e", "key: _id, a constant"},
      {"SELECT count(*) FROM e GROUP BY s", "key: _id, a digest"},
      {"SELECT _key, unnest(items) FROM latest('o')", "key: _id, a digest"},
      {"SELECT e.a, u.s FROM e JOIN lookup('u') u USING (a)", "key: none"},
  };
  for (const auto& [query, line] : keys)
    EXPECT_THAT(plan_query(query).value().explanation.at(0), testing::StartsWith(line)) << query;
}

TEST(ViewPlan, AStarSelectsTheFieldsAndACapturedTableKeepsItsPrimaryKey) {
  const auto describe = [](const std::string& query, bool is_captured) {
    memory_topics topics;
    const sql::column id = topics.columns[0];
    topics.columns = {{"_offset"}, {"_key"}, id, topics.columns[1], {"_headers"}, {"_value"}};
    if (is_captured) {
      topics.columns[1] = {.name = "_key", .kind = sql::type_kind::structure, .children = {id}};
      topics.columns.push_back({"_operation"});
    }
    const plan planned = plan_view(topics, query, "UTC").value();
    std::string text;
    for (const view_column& column : planned.columns) text += column.name + " ";
    return text + planned.explanation.at(0).substr(0, 9);
  };
  EXPECT_EQ(describe("SELECT * FROM e WHERE _offset <> ''", false), "a b key: none");
  EXPECT_EQ(describe("SELECT * FROM (SELECT _offset, a FROM e)", false), "_offset a key: none");
  EXPECT_EQ(describe("SELECT *, _offset FROM e", false), "a b _offset key: none");
  EXPECT_EQ(describe("SELECT _offset, * FROM e", false), "_offset a b key: none");
  EXPECT_EQ(describe("SELECT e.*, _offset AS place FROM e", false), "a b place key: none");
  EXPECT_EQ(describe("FROM latest('o')", false), "_key a b key: _key");
  EXPECT_EQ(describe("FROM latest('o')", true), "a b key: a");
  EXPECT_EQ(describe("SELECT * FROM latest('o') o LEFT JOIN latest('u') u ON o.b = u.a", true), "a b a_1 b_1 key: a");
  EXPECT_EQ(describe("SELECT b FROM latest('o')", true), "b key: _id,");
  EXPECT_EQ(describe("SELECT _key.a AS id, b FROM latest('o')", true), "id b key: id");
  EXPECT_EQ(describe("SELECT o._key.a AS id, u.b FROM latest('o') o JOIN latest('u') u ON o.b = u._key.a", true),
            "id b key: id");
}

TEST(ViewPlan, SaysWhichStateGrowsForEver) {
  const auto grows = Contains(HasSubstr("for ever"));
  EXPECT_THAT(plan_query("SELECT e.a FROM e JOIN c USING (a)").value().explanation, grows);
  EXPECT_THAT(plan_query("SELECT s, median(a) FROM e GROUP BY s").value().explanation, grows);
  for (const char* const bounded :
       {"SELECT e.a FROM e JOIN c USING (a) WHERE e.t > ago(INTERVAL 1 HOUR) AND c.t > ago(INTERVAL 1 HOUR)",
        "SELECT a, i.sku FROM e, unnest(items) u(i)", "SELECT e.a, u.s FROM e LEFT JOIN lookup('u') u USING (a)",
        "SELECT a, name FROM e JOIN (VALUES (1, 'one')) v(a, name) USING (a)", "SELECT sum(a), max(b) FROM e",
        "SELECT e.a FROM e JOIN c USING (a) WHERE date_diff('day', e.t, now()) < 2 AND c.t > ago(INTERVAL 1 HOUR)"}) {
    EXPECT_THAT(plan_query(bounded).value().explanation, testing::Not(grows)) << bounded;
  }
}

TEST(ViewPlan, KeepsALimitedRankWithoutRecomputingItsGroup) {
  for (const char* const function : {"rank", "dense_rank"}) {
    const plan planned =
        plan_query(fmt::format("SELECT a, b FROM e QUALIFY {}() OVER (PARTITION BY a ORDER BY b) = 1", function))
            .value();
    EXPECT_THAT(planned.explanation, Contains(HasSubstr("top 1 with ties")));
    EXPECT_EQ(planned.key, key_kind::row_id);
  }
}

TEST(ViewPlan, OnlyAllFieldsOfARecordsKeyAreUnique) {
  memory_topics topics;
  topics.columns.back() = {
      .name = "_key", .kind = sql::type_kind::structure, .children = {topics.columns[0], topics.columns[1]}};
  const auto key_of = [&](const char* query) { return plan_view(topics, query, "UTC").value().key; };
  EXPECT_EQ(key_of("SELECT _key.b, s, _key.a FROM latest('o')"), key_kind::columns);
  EXPECT_EQ(key_of("SELECT _key.a, _key.a, s FROM latest('o')"), key_kind::row_id);
  EXPECT_EQ(key_of("SELECT _key.a, _key.b::BOOLEAN FROM latest('o')"), key_kind::row_id);
  EXPECT_EQ(key_of("SELECT _key.a, _key.b::BOOLEAN FROM latest('o') WHERE _key::VARCHAR > s"), key_kind::row_id);
  EXPECT_EQ(key_of("SELECT _key.a, _key.b FROM latest('o') WHERE _key::VARCHAR > s"), key_kind::columns);
  EXPECT_EQ(key_of("SELECT _key.a, _key.b FROM o"), key_kind::none);
}

TEST(ViewPlan, IsStatelessIfNoRowDependsOnAnEarlierRecord) {
  for (const char* const query :
       {"SELECT a, unnest(items) FROM e WHERE b > 0", "SELECT a FROM e UNION ALL SELECT b FROM c",
        "SELECT e.a, u.s FROM e LEFT JOIN lookup('u') u USING (a)"})
    EXPECT_TRUE(plan_query(query).value().is_stateless) << query;
  for (const char* const query :
       {"SELECT e.a FROM e JOIN c USING (a)", "SELECT a FROM e UNION ALL SELECT 1", "SELECT a FROM latest('o')",
        "SELECT e.a, u.s FROM e JOIN lookup('e') u USING (a)", "SELECT a FROM e WHERE t < now()"})
    EXPECT_FALSE(plan_query(query).value().is_stateless) << query;
}

TEST(ViewPlan, KeepsTheQuerysOrderForALiveTable) {
  const std::pair<const char*, const char*> orders[] = {{"", "wxyz"},
                                                        {"ORDER BY n DESC LIMIT 10", "zwxy"},
                                                        {"ORDER BY 2 NULLS FIRST, s DESC", "yxwz"},
                                                        {"ORDER BY max(b) DESC NULLS FIRST, min(b), s DESC", "yzwx"},
                                                        {"ORDER BY ALL DESC", "zyxw"}};
  for (const auto& [clause, wanted] : orders) {
    const plan planned = plan_query(fmt::format("SELECT s, max(b) AS n FROM e GROUP BY s {}", clause)).value();
    const row_order order(read_plan(write_plan(planned)).value());
    std::map<row_order::position, char, row_order> rows(order);
    for (const auto& [name, n] : {std::pair('x', "9"), {'z', "10"}, {'y', "null"}, {'w', "9"}})
      rows[order.locate(fmt::format(R"({{"s":"{}"}})", name), fmt::format(R"({{"s":"{}","n":{}}})", name, n))] = name;
    std::string found;
    for (const auto& [position, name] : rows) found += name;
    EXPECT_EQ(found, wanted) << clause;
  }
}

TEST(ViewPlan, ReadsOnlyTheColumnsThatItUses) {
  const plan planned = plan_query("WITH e AS (SELECT * FROM e) SELECT x.s FROM e x JOIN e y ON x.a = y.b").value();
  ASSERT_EQ(planned.inputs.size(), 1U);
  EXPECT_THAT(planned.inputs[0].columns, testing::ElementsAre(0, 1, 2));
}

TEST(ViewPlan, RefusesThePlanOfALaterRelease) {
  std::string text = write_plan(plan_query("SELECT a FROM e").value());
  text.replace(text.find(R"("version":1)"), 11, R"("version":2)");
  EXPECT_EQ(read_plan(text).error().code, errc::unsupported_version);
  EXPECT_EQ(read_plan("{").error().code, errc::malformed);
}

}  // namespace
}  // namespace moldau::views::test
