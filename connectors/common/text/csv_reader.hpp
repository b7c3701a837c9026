#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/text/csv_layout.hpp"
#include "common/text/csv_options.hpp"
#include "common/text/line_splitter.hpp"
#include "moldau/connect/value.hpp"

namespace moldau::connectors {

struct csv_row {
  /// A structure of optional strings. Null for a blank row and for one with a problem.
  connect::value value;
  /// The bytes that the row takes, with its line end.
  std::size_t size_bytes = 0;
  /// The reason why the row can't be read, as a clause: "the row (1,Ada) has 2 cells ...". Otherwise empty.
  std::string problem;
  /// Some bytes weren't valid in the encoding, and became U+FFFD.
  bool has_invalid_bytes = false;
  /// The problem is that the row certainly holds totals, so a reader may go on with a warning.
  bool is_totals = false;
  /// A plain reader of CSV would find other cells: this one has left out spaces, separators or the whole row.
  bool is_tidied = false;
};

/// Turns the rows of one CSV file into structures. It keeps no state between rows, so reading can resume after any row:
/// get the layout from the file's start (`find_csv_layout`), then go on at the stored position.
class csv_reader {
 public:
  csv_reader(csv_options options, csv_layout layout);

  [[nodiscard]] const csv_layout& layout() const { return layout_; }

  /// Returns the row that begins at `bytes[from]`, or nothing if its end is missing. The arguments are those of
  /// `line_splitter::next`. Call it again with the same start and more bytes to complete a row.
  [[nodiscard]] std::optional<csv_row> next(line_splitter& lines, std::string_view bytes, std::size_t from,
                                            line_splitter::remainder rest) const;

 private:
  csv_options options_;
  csv_layout layout_;
  connect::schema schema_;
};

}  // namespace moldau::connectors
