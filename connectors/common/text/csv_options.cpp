#include "common/text/csv_options.hpp"

#include <set>

namespace moldau::connectors {
namespace {

using connect::config_type;

/// Properties are trimmed, so a tab and a space have names.
std::optional<char> named_character(std::string_view text) {
  if (text == "tab" || text == "\\t" || text == "\t") return '\t';
  if (text == "space") return ' ';
  if (text.size() == 1 && text.front() > ' ' && text.front() < '\x7f') return text.front();
  return std::nullopt;
}

std::function<std::string(std::string_view)> character_or(std::string word) {
  return [word = std::move(word)](std::string_view given) -> std::string {
    const std::string_view text = connect::detail::trim(given);
    return text == word || named_character(text) ? "" : "Give one ASCII character, tab, space or " + word;
  };
}

}  // namespace

connect::config_definition csv_options::definition() {
  return {
      {.name = "csv.delimiter",
       .default_value = "auto",
       .doc = "One character, tab or space; auto detects a comma, semicolon, tab or vertical bar in each file",
       .check = character_or("auto")},
      {.name = "csv.quote",
       .default_value = "\"",
       .importance = connect::importance::low,
       .doc = "The character around cells that hold delimiters or line breaks, or none",
       .check = character_or("none")},
      {.name = "csv.escape",
       .default_value = "none",
       .importance = connect::importance::low,
       .doc = "The character before a quote or delimiter that is part of a cell, such as a backslash",
       .check = character_or("none")},
      {.name = "csv.header",
       .type = config_type::boolean,
       .doc = "Whether the first row names the columns. Unset: it must, a row that looks like data is refused, and "
              "a row of units below it is skipped"},
      {.name = "csv.skip.lines",
       .type = config_type::int64,
       .doc = "The number of lines above the header. Unset: a title is skipped if it is certainly one",
       .least = 0,
       .most = 10'000},
      {.name = "csv.columns", .type = config_type::list, .doc = "Names for the columns, instead of the header's"},
      {.name = "csv.null",
       .importance = connect::importance::low,
       .doc = "Cells with this text and without quotes are null, such as NULL; empty stands for empty cells"},
      {.name = "csv.trim",
       .type = config_type::boolean,
       .importance = connect::importance::low,
       .doc = "Remove spaces around cells, outside of quotes. Unset: in files with a space after each delimiter, "
              "or with aligned columns"},
      {.name = "csv.numbers",
       .default_value = "plain",
       .importance = connect::importance::low,
       .doc = "In columns of numbers, plain turns 1,300.00 and 1.300,00 into 1300.00, and keep changes nothing",
       .choices = {"plain", "keep"}},
      {.name = "csv.totals",
       .default_value = "auto",
       .importance = connect::importance::low,
       .doc = "Rows such as Total,,12.50: auto skips one that is certainly no data, and refuses a doubtful one",
       .choices = {"auto", "skip", "keep"}},
      {.name = "csv.errors",
       .default_value = "fail",
       .doc = "Rows that don't fit the header: fail stops the task, skip leaves them out with a warning",
       .choices = {"fail", "skip"}},
  };
}

csv_options csv_options::read(const connect::settings& with) {
  csv_options out{.delimiter = named_character(with.text("csv.delimiter")),
                  .quote = named_character(with.text("csv.quote")),
                  .escape = named_character(with.text("csv.escape")),
                  .columns = with.list("csv.columns"),
                  .rewrites_numbers = with.text("csv.numbers") != "keep",
                  .skips_bad_rows = with.text("csv.errors") == "skip"};
  if (!with.text("csv.header").empty()) out.has_header = with.flag("csv.header");
  if (!with.text("csv.trim").empty()) out.trims = with.flag("csv.trim");
  if (with.text("csv.totals") != "auto") out.skips_totals = with.text("csv.totals") == "skip";
  if (!with.text("csv.skip.lines").empty()) out.skipped_lines = with.integer("csv.skip.lines");
  if (const std::string_view text = with.text("csv.null"); !text.empty()) out.null_text = text == "empty" ? "" : text;
  // A doubled quote is always understood.
  if (out.escape == out.quote) out.escape.reset();
  return out;
}

std::vector<connect::config_mistake> csv_options::check(const connect::settings& with) {
  const csv_options options = read(with);
  std::vector<connect::config_mistake> out;
  if (options.delimiter && (options.delimiter == options.quote || options.delimiter == options.escape)) {
    out.push_back({"csv.delimiter", "The delimiter must differ from csv.quote and csv.escape"});
  }
  const std::set<std::string> names(options.columns.begin(), options.columns.end());
  if (names.size() != options.columns.size() || names.contains("")) {
    out.push_back({"csv.columns", "Each column needs a name of its own"});
  }
  return out;
}

}  // namespace moldau::connectors
