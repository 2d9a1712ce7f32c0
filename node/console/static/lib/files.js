// Takes files and folders that are dropped or pasted, and scales photos to what a node accepts.

import { h } from "./dom.js";
import { t } from "./text.js";

const [longSide, shortSide] = [4096, 3072]; // photo.MaxPixels
const smallFile = 4 << 20;

/** Returns a Blob to verify: the file itself, or a JPEG if it is an image that is too large or in a format that nodes lack. */
export async function prepare(file) {
  if (!file.type.startsWith("image/")) return file;
  const image = await createImageBitmap(file).catch(() => null);
  if (!image) return file; // The verdict will say what is wrong with it.
  try {
    const { width, height } = image;
    const scale = Math.min(1, longSide / Math.max(width, height), shortSide / Math.min(width, height));
    if (scale === 1 && file.size <= smallFile && /\/(png|jpeg|webp)$/.test(file.type)) return file;
    const canvas = h("canvas", { width: Math.floor(width * scale), height: Math.floor(height * scale) });
    const context = canvas.getContext("2d");
    context.fillStyle = "#fff"; // JPEG would turn a transparent background black.
    context.fillRect(0, 0, canvas.width, canvas.height);
    context.drawImage(image, 0, 0, canvas.width, canvas.height);
    return (await new Promise((resolve) => canvas.toBlob(resolve, "image/jpeg", 0.85))) ?? file;
  } finally {
    image.close();
  }
}

/** Reports whether a file in a folder belongs to the operating system rather than to the user. */
export const isSystemFile = ({ name }) => /^(\.|Thumbs\.db$|desktop\.ini$)/i.test(name);

/** Returns a file's name, with its path if it came in a folder. */
export const pathOf = (file) => file.path || file.webkitRelativePath || file.name;

// An entry that cannot be read becomes an empty file, so that it appears in the results as not read.
async function filesBelow(entry) {
  const path = entry.fullPath.slice(1);
  try {
    if (entry.isFile) return [Object.assign(await new Promise(entry.file.bind(entry)), { path })];
    const reader = entry.createReader();
    const files = [];
    for (let part; (part = await new Promise(reader.readEntries.bind(reader))).length > 0; ) { // at most 100 entries a call
      for (const child of part) if (!isSystemFile(child)) files.push(...(await filesBelow(child)));
    }
    return files;
  } catch {
    return [new File([], path)];
  }
}

/** Calls onFiles with the array of Files that were dropped or pasted anywhere on the page, including those in folders. */
export function listenForDrops(onFiles) {
  const frame = h("div.drop", h("p", t("松开即核验", "Drop to check")));
  frame.addEventListener("dragleave", () => frame.remove());
  for (const type of ["dragenter", "dragover"]) {
    document.addEventListener(type, (event) => {
      if (!event.dataTransfer.types.includes("Files")) return;
      event.preventDefault();
      if (!frame.isConnected) document.body.append(frame);
    });
  }
  document.addEventListener("drop", async (event) => {
    event.preventDefault();
    frame.remove();
    const found = [...event.dataTransfer.items].filter((item) => item.kind === "file").map((item) => {
      const entry = item.webkitGetAsEntry();
      return entry?.isDirectory ? filesBelow(entry) : item.getAsFile();
    });
    if (found.length > 0) onFiles((await Promise.all(found)).flat());
  });
  document.addEventListener("paste", ({ clipboardData }) => clipboardData.files.length > 0 && onFiles([...clipboardData.files]));
}
