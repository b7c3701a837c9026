#include "server/coord/regex.hpp"

#include <re2/re2.h>

#include <cstdint>

namespace moldau::coord {

struct regex::compiled : RE2 {
  using RE2::RE2;
};

result<regex> regex::compile(std::string_view expression) {
  RE2::Options options;
  options.set_log_errors(false);
  options.set_max_mem(std::int64_t{1024} * 1024);
  regex out;
  out.compiled_ = std::make_shared<const compiled>(re2::StringPiece(expression.data(), expression.size()), options);
  if (!out.compiled_->ok()) return fail(errc::invalid_regular_expression, out.compiled_->error());
  return out;
}

bool regex::matches(std::string_view text) const {
  return RE2::FullMatch(re2::StringPiece(text.data(), text.size()), *compiled_);
}

}  // namespace moldau::coord
