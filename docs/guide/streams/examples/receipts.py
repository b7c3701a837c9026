import sys
import moldau.streams as ms

flow = ms.Builder()
products = flow.table("products", "products")
flow.stream("purchases").select_key(ms.field("product")).join(
    products,
    lambda purchase, product: {"item": product["name"], "total": purchase["count"] * product["price"]},
    name="pricing",
).to("receipts")
if __name__ == "__main__":
    ms.Application(flow, "receipts", sys.argv[1], state_dir="state").run()
