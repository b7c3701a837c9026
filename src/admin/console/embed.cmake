# cmake -DFILES=a|b -DOUT=pages.cpp -P embed.cmake: the source that defines `console::embedded_pages`.
string(REPLACE "|" ";" files "${FILES}")
set(arrays "")
set(entries "")
foreach(file IN LISTS files)
  get_filename_component(name ${file} NAME)
  string(MD5 id ${name})
  file(READ ${file} hex HEX)
  string(REGEX REPLACE "(..)" "'\\\\x\\1'," bytes "${hex}")
  string(APPEND arrays "const char page_${id}[] = {${bytes}0};\n")
  string(APPEND entries "{\"${name}\", {page_${id}, sizeof page_${id} - 1}},\n")
endforeach()
file(WRITE ${OUT} "#include \"admin/console/embedded.hpp\"
namespace moldau::console {
namespace {
${arrays}}
std::vector<embedded_page> embedded_pages() { return {\n${entries}}; }
}
")
