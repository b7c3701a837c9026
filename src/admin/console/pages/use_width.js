// A hook for drawings that adapt to the width of their container.

import { useLayoutEffect, useRef, useState } from "./preact.js";

/** Returns a ref for the container, and its width in pixels: 0 until it is measured. */
export function useWidth() {
  const ref = useRef(/** @type {HTMLElement | null} */ (null));
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const element = ref.current;
    if (!element) return undefined;
    setWidth(element.clientWidth);
    // Rendering inside the observer's callback would resize the element again, which browsers report as an error.
    const observer = new ResizeObserver(() => requestAnimationFrame(() => setWidth(element.clientWidth)));
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  return { ref, width };
}
