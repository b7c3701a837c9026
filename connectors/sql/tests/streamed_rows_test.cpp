// After some batches without a refusal, rows are converted during the COPY. Errors then come inside the transaction.

#include <map>

#include "pipeline.hpp"

namespace moldau::connectors::sql {
namespace {

using connect::schema;
using connect::value;

class SqlStreamedRows : public SqlPipeline {
 protected:
  static constexpr int batch_rows = 1000;

  /// A sequence isn't rolled back, so the column `attempt` shows how many rows the server has seen.
  SqlStreamedRows() {
    run("CREATE TABLE t (id INT PRIMARY KEY, v SMALLINT CHECK (v <> 13), attempt SERIAL)");
    start_sink();
    for (int i = 0; i < 4; ++i) write_batch({});
  }

  /// The field v is 1, apart from the rows that `exceptions` names by their index.
  /// The sink refuses 1.5, which the column would round, and the server refuses 13.
  void write_batch(const std::map<int, double>& exceptions, int count = batch_rows) {
    std::vector<value> contents;
    for (int i = 0; i < count; ++i) {
      contents.push_back(value::structure(type_, {next_id_++, exceptions.contains(i) ? exceptions.at(i) : 1.0}));
    }
    write("t", contents);
  }
  std::string reported_ids() const {
    std::string out;
    for (const auto& [which, why] : worker_.reported) out += std::to_string(which.value["id"].integer()) + " ";
    return out;
  }
  std::string stored_offset() { return rows("SELECT next_offset FROM moldau_connect_offsets"); }

  schema type_ = schema::structure().field("id", schema::int32()).field("v", schema::float64());
  int next_id_ = 0;
};

TEST_P(SqlStreamedRows, ArriveUnchangedAndInOrder) {
  write_batch({{0, -5}, {999, 32767}});
  // Too few for a COPY.
  write_batch({{1, 7}}, 3);
  EXPECT_EQ(rows("SELECT id, v FROM t WHERE v <> 1 ORDER BY id"), "4000|-5;4999|32767;5001|7");
  EXPECT_EQ(rows("SELECT count(*) FROM t WHERE attempt = id + 1"), "5003");
  EXPECT_EQ(stored_offset(), "5003");
}

TEST_P(SqlStreamedRows, AValueThatDoesNotFitIsReportedOnceAndEndsTheStreaming) {
  write_batch({{1990, 1.5}}, 2000);
  EXPECT_EQ(reported_ids(), "5990 ");
  EXPECT_EQ(rows("SELECT count(*) FROM t"), "5999");
  EXPECT_EQ(stored_offset(), "6000");
  EXPECT_NE(rows("SELECT attempt FROM t WHERE id = 4000"), "4001") << "the server had no rows before the refusal";
  write_batch({{1990, 1.5}}, 2000);
  EXPECT_EQ(reported_ids(), "5990 7990 ");
  EXPECT_EQ(rows("SELECT max(attempt) - min(attempt) + 1 - count(*) FROM t WHERE id >= 4000"), "0");
}

TEST_P(SqlStreamedRows, RefusalsOfTheServerAndOfTheSinkAreBothReportedOnce) {
  write_batch({{3, 13}, {110, 1.5}}, 120);
  EXPECT_EQ(reported_ids(), "4110 4003 ");
  EXPECT_EQ(rows("SELECT count(*), sum(v) FROM t"), "4118|4118");
}

TEST_P(SqlStreamedRows, ARefusalOfTheServerLeavesTheOtherRowsUnchanged) {
  write_batch({{3, 13}, {110, 2}}, 120);
  EXPECT_EQ(reported_ids(), "4003 ");
  EXPECT_EQ(rows("SELECT count(*), sum(v) FROM t"), "4119|4120");
}

TEST_P(SqlStreamedRows, ARefusalThatIsNotToleratedLeavesNoRowAndNoOffset) {
  worker_.tolerates = false;
  EXPECT_THROW(write_batch({{1990, 1.5}}, 2000), std::runtime_error);
  EXPECT_EQ(rows("SELECT count(*) FROM t"), "4000");
  EXPECT_EQ(stored_offset(), "4000");
}

TEST_P(SqlStreamedRows, AWidenedColumnIsNoticedBeforeARecordIsRefused) {
  run("ALTER TABLE t ALTER v TYPE FLOAT8");
  write_batch({{990, 1.5}});
  EXPECT_EQ(reported_ids(), "");
  EXPECT_EQ(rows("SELECT count(*), max(v)::text FROM t"), "5000|1.5");
}

INSTANTIATE_TEST_SUITE_P(Databases, SqlStreamedRows, testing::Values("postgres"),
                         [](const auto& info) { return std::string(info.param); });

}  // namespace
}  // namespace moldau::connectors::sql
