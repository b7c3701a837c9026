#pragma once

#include <functional>

#include "cdc/core/chunk_source.hpp"
#include "cdc/postgres/postgres_catalog.hpp"
#include "cdc/postgres/postgres_readers.hpp"
#include "cdc/postgres/postgres_slot.hpp"

namespace moldau::connectors::cdc {

/// `snapshot` is "xmin:xmax:xid,xid" with 64-bit ids, of which the stream has only the lower half.
[[nodiscard]] bool is_visible_in(std::string_view snapshot, std::uint32_t xid);

/// Reads chunks on the stream's connection for queries.
class postgres_chunks final : public chunk_source {
 public:
  /// `streamed` is the position before which the stream has sent all commits. It and `session` must outlive this.
  postgres_chunks(postgres_session& session, const capture_setup& setup, std::string_view database, const lsn& streamed)
      : session_(session), setup_(setup), source_(setup, database), streamed_(streamed) {}

  /// Call it before the stream is read.
  [[nodiscard]] result<void> open();
  /// Call it for each transaction that the stream has sent.
  [[nodiscard]] result<void> note_commit(std::uint32_t xid);
  /// Reads no chunk until the stream has passed the log's current end. Call it after a migration: a change from before
  /// that would replace its row in a chunk, and leave the old value.
  [[nodiscard]] result<void> await_stream();

  [[nodiscard]] result<void> check_visibility() override;
  [[nodiscard]] result<std::vector<table_id>> list_tables() override;
  [[nodiscard]] std::vector<table_id> ancestors_of(const table_id& id) const override;
  [[nodiscard]] result<chunk_table> begin_chunk(const table_id& id) override;
  [[nodiscard]] result<order_column> order_by(std::size_t column) const override;
  [[nodiscard]] std::string literal(std::size_t column, std::string_view text) const override;
  [[nodiscard]] result<text_rows> query(const std::string& statement) override;
  [[nodiscard]] result<void> end_chunk() override;
  [[nodiscard]] result<void> convert(const text_row& cells, std::span<value> row) override;
  [[nodiscard]] value source() const override;
  [[nodiscard]] bool has_passed_watermark() const override { return streamed_ >= watermark_; }

 private:
  [[nodiscard]] result<void> forget_visible_commits();
  [[nodiscard]] result<lsn> query_log_end();

  postgres_session& session_;
  capture_setup setup_;
  postgres_source_info source_;
  const lsn& streamed_;
  lsn watermark_ = 0;
  lsn awaited_ = 0;
  /// Transactions that the stream has or may have sent, and that queries may not see yet.
  std::vector<std::uint32_t> unseen_;
  std::vector<published_table> published_;
  postgres_table table_;
  /// Changes with the definition of `table_`.
  std::string definition_;
};

}  // namespace moldau::connectors::cdc
