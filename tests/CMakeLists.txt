# Tests that cross libraries, in a folder for each part of the product (`./dev test PART`). Four harnesses serve all parts:
# sim, interop, fuzz and soak. A folder comes after those whose targets it uses.
foreach(folder common/golden sim client client/groups interop cluster broker/transactions registry streams
               connect connect/connectors connect/cdc connect/matrix connect/mongodb connect/transforms view_queries view_chains
               cli broker/faults fuzz client/adapters client/admin
               console packaging/demo packaging/first packaging/install packaging/python client/guide
               sql serve views upgrade)
  add_subdirectory(${folder})
endforeach()
