#include "admin/cli/text/json_reader.hpp"

#include <istream>
#include <streambuf>
#include <string>
#include <string_view>

namespace moldau::cli {

/// The input's pieces as one text, with its lines counted.
class json_reader::buffer final : public std::streambuf {
 public:
  buffer(io::input& from, char delimiter) : from_(from), delimiter_(delimiter) {}

  [[nodiscard]] std::uint64_t line() const { return line_; }
  [[nodiscard]] const std::optional<error>& failure() const { return failure_; }
  /// What is left of the piece that is read now.
  [[nodiscard]] std::string_view rest() const { return {gptr(), static_cast<std::size_t>(egptr() - gptr())}; }
  void skip_rest() { setg(eback(), egptr(), egptr()); }
  /// Until `end_copy`, everything that is read is also appended to `to`.
  void begin_copy(std::string& to) {
    to.clear();
    copy_ = &to;
    copy_from_ = static_cast<std::size_t>(gptr() - eback());
  }
  void end_copy() {
    copy_->append(eback() + copy_from_, gptr());
    copy_ = nullptr;
  }

 protected:
  int_type underflow() override {
    if (failure_) return traits_type::eof();
    if (copy_ != nullptr) copy_->append(eback() + copy_from_, egptr());
    copy_from_ = 0;
    setg(nullptr, nullptr, nullptr);
    const auto more = from_.next(delimiter_, piece_);
    if (!more) failure_ = more.error();
    if (!more || !*more) return traits_type::eof();
    ++line_;
    piece_ += '\n';
    setg(piece_.data(), piece_.data(), piece_.data() + piece_.size());
    return traits_type::to_int_type(piece_.front());
  }

 private:
  io::input& from_;
  char delimiter_;
  std::string piece_;
  std::string* copy_ = nullptr;
  std::size_t copy_from_ = 0;
  std::uint64_t line_ = 0;
  std::optional<error> failure_;
};

json_reader::json_reader(io::input& from, char delimiter) : text_(std::make_unique<buffer>(from, delimiter)) {}

json_reader::~json_reader() = default;

/// Passes blanks and an array's own signs. False at the end.
result<bool> json_reader::find_value() {
  while (true) {
    const auto next = text_->sgetc();
    if (text_->failure()) return std::unexpected(*text_->failure());
    line_ = text_->line();
    if (next == std::streambuf::traits_type::eof()) {
      if (is_in_array_) return fail(errc::invalid_argument, "the array isn't closed");
      return false;
    }
    const char sign = std::streambuf::traits_type::to_char_type(next);
    if (sign == '[' && !is_in_array_) {
      is_in_array_ = true;
      is_behind_element_ = false;
    } else if (sign == ']' && is_in_array_) {
      is_in_array_ = false;
    } else if (sign == ',' && is_in_array_ && is_behind_element_) {
      is_behind_element_ = false;
    } else if (sign != ' ' && sign != '\t' && sign != '\r' && sign != '\n') {
      if (is_in_array_ && is_behind_element_) return fail(errc::invalid_argument, "a comma is missing before it");
      return true;
    }
    text_->sbumpc();
  }
}

result<std::optional<json>> json_reader::next() {
  MOLDAU_TRY_ASSIGN(const bool is_there, find_value());
  if (!is_there) return std::nullopt;
  // The parser would take a zero byte for the end of the text, and the rest of the line would be lost.
  if (!is_in_array_ && !text_->rest().contains('\0')) {
    // Most values have a line of their own, and are read several times as fast from there.
    if (json whole = json::parse(text_->rest(), nullptr, false); !whole.is_discarded()) {
      source_ = text_->rest();
      text_->skip_rest();
      return whole;
    }
  }
  std::istream stream(text_.get());
  json value;
  text_->begin_copy(source_);
  try {
    stream >> value;
  } catch (const json::exception&) {
    if (text_->failure()) return std::unexpected(*text_->failure());
    return fail(errc::invalid_argument, "it isn't JSON");
  }
  text_->end_copy();
  is_behind_element_ = true;
  return value;
}

}  // namespace moldau::cli
