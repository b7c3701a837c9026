import sys
import moldau.streams as ms

flow = ms.Builder()
products = flow.global_table("products", "products")
flow.stream("purchases").join(
    products,
    lambda purchase, product: {"item": product["name"], "total": purchase["count"] * product["price"]},
    on=ms.field("product"),
).to("receipts")
if __name__ == "__main__":
    ms.Application(flow, "receipts", sys.argv[1], state_dir="state").run()
