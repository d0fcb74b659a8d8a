// Return each text that leaves its box or is cut off. A text may scroll, or end with an ellipsis.
() => {
  const found = [];
  const isOutside = (inner, outer) =>
    inner.left < outer.left - 1 || inner.right > outer.right + 1 || inner.top < outer.top - 2 || inner.bottom > outer.bottom + 2;

  /** Return the nearest box around `element`, or null if the text is hidden or may be longer than its box. */
  function boxOf(element) {
    for (; element !== document.body; element = element.parentElement) {
      const style = getComputedStyle(element);
      if (element.matches("svg .box")) return element.querySelector("rect");
      if (/auto|scroll/.test(style.overflow) || style.clipPath !== "none") return null;
      if (style.overflow === "hidden" && (style.textOverflow === "ellipsis" || style.webkitLineClamp !== "none")) return null;
      const isPainted = style.borderRightWidth !== "0px" || style.backgroundColor !== "rgba(0, 0, 0, 0)";
      if (!/^(inline|contents)$/.test(style.display) && (isPainted || style.overflow === "hidden" || element.matches("td, th"))) return element;
    }
    return null;
  }

  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT), range = new Range();
  for (let text; (text = texts.nextNode()); ) {
    const box = text.data.trim() && text.parentElement.checkVisibility() && boxOf(text.parentElement);
    if (!box) continue;
    const leavesBox = ({ 0: part, index }) => {
      range.setStart(text, index);
      range.setEnd(text, index + part.length);
      return [...range.getClientRects()].some((line) => isOutside(line, box.getBoundingClientRect()));
    };
    // Spaces at the end of a line may hang out of the box, so a word has to be outside too.
    if (leavesBox(text.data.match(/.+/s)) && [...text.data.matchAll(/\S+/g)].some(leavesBox)) found.push(text.data.trim());
  }
  if (window !== top && document.documentElement.scrollHeight > innerHeight + 1) found.push(`the end of the frame "${document.title}"`);
  return found;
}
