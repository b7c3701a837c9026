#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "admin/cli/io/io_progress.hpp"
#include "sql/query/engine.hpp"

namespace moldau::cli {

/// Prints results to standard output, and keeps the progress bar out of their way.
class sql_printer final : public sql::result_sink {
 public:
  /// `format` is "table", "json" or "csv".
  explicit sql_printer(std::string format) : format_(std::move(format)) {}

  void begin_statement();
  /// Any thread may call it.
  void show_progress(std::uint64_t done, std::uint64_t total);

  bool wants_text() const override { return format_ != "json"; }
  void note_origins(std::span<const sql::column_origin> columns) override;
  result<void> begin(const std::vector<std::string>& names) override;
  result<void> write(std::span<const connect::value> row) override;
  result<void> finish() override { return flush(); }

 private:
  [[nodiscard]] result<void> flush();

  std::string format_;
  bool has_whole_rows_ = false;
  std::vector<std::string> names_;
  std::string lines_;
  /// The rows of the next table, if one is due.
  std::optional<std::vector<std::vector<std::string>>> table_;
  std::size_t table_bytes_ = 0;
  std::mutex terminal_mutex_;
  std::optional<io::progress> progress_;
};

}  // namespace moldau::cli
