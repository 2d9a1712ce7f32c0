// Receives files and folders that are dropped or pasted, and scales photos to what a node accepts.

import { h } from "./dom.js";
import { t } from "./text.js";

const [maxLongSide, maxShortSide] = [4096, 3072]; // photo.MaxPixels
const smallCopyLongSide = 1400; // The reader finds most codes at this size, in a ninth of the bytes.
const [smallPhotoBytes, maxPhotoBytes] = [256 << 10, 4 << 20];
const maxFileBytes = 32 << 20; // formats.MaxFile

// Resolves to null if the image is empty.
function toJPEG(image, width, height) {
  const canvas = h("canvas", { width: Math.floor(width), height: Math.floor(height) });
  const context = canvas.getContext("2d");
  context.fillStyle = "#fff"; // JPEG would turn a transparent background black.
  context.fillRect(0, 0, canvas.width, canvas.height);
  context.imageSmoothingQuality = "high"; // The default skips pixels, and with them parts of a code.
  context.drawImage(image, 0, 0, canvas.width, canvas.height);
  return new Promise((resolve) => canvas.toBlob(resolve, "image/jpeg", 0.85));
}

/**
 * Resolves to a JPEG of an image or a video's frame of the given size, with at most 1,400 pixels on
 * its long side.
 */
export function toSmallJPEG(image, width, height) {
  const longSide = Math.max(width, height, smallCopyLongSide);
  return toJPEG(image, (width * smallCopyLongSide) / longSide, (height * smallCopyLongSide) / longSide);
}

/**
 * Resolves to a copy of a File in memory, so that what is shown later is what was judged, whatever
 * happens on the disk. A file that cannot be read becomes empty. Text, and a file that is too large
 * to be judged, stay as they are.
 */
export async function copyToMemory(input) {
  if (!(input instanceof File) || input.size > maxFileBytes) {
    return input;
  }

  return new File([await input.arrayBuffer().catch(() => "")], input.name, { type: input.type });
}

// Yields the versions of the input to verify, smallest first, as { copy, isSmallCopy }. The last
// version is the input itself, unless the input is an image that nodes would reject.
async function* candidateCopies(input) {
  const image = input.type?.startsWith("image/") && (await createImageBitmap(input).catch(() => null));
  if (!image) {
    return yield { copy: await copyToMemory(input) }; // If it is a corrupt image, the verdict will say so.
  }

  try {
    const { width, height } = image;
    const [longSide, shortSide] = [Math.max(width, height), Math.min(width, height)];
    const scale = Math.min(1, maxLongSide / longSide, maxShortSide / shortSide);
    const isAcceptedAsIs = scale === 1 && input.size <= maxPhotoBytes && /\/(png|jpeg|webp)$/.test(input.type);
    if (longSide > smallCopyLongSide && !(isAcceptedAsIs && input.size <= smallPhotoBytes)) {
      yield { copy: (await toSmallJPEG(image, width, height)) ?? input, isSmallCopy: true };
    }

    yield { copy: isAcceptedAsIs ? input : ((await toJPEG(image, width * scale, height * scale)) ?? input) };
  } finally {
    image.close();
  }
}

/**
 * Verifies a string or a Blob and returns [verdict, credential]. judge(credential, isSmallCopy) must
 * resolve to a verdict. For a photo, it is called with a small copy first, and with a large copy only
 * if the small one cannot be read. Later requests about the result must send the returned credential.
 */
export async function judgeSmallFirst(input, judge) {
  let lastAttempt;
  for await (const { copy, isSmallCopy } of candidateCopies(input)) {
    lastAttempt = [await judge(copy, isSmallCopy), copy];
    if (lastAttempt[0].result !== "not-read") {
      break;
    }
  }

  return lastAttempt;
}

/** Reports whether a file in a folder belongs to the operating system rather than to the user. */
export const isSystemFile = ({ name }) => /^(\.|Thumbs\.db$|desktop\.ini$)/i.test(name);

/** Returns a file's name, with its path if it came in a folder. */
export const pathOf = (file) => file.path || file.webkitRelativePath || file.name;

// An entry that cannot be read becomes an empty file, so that it appears in the results as not read.
async function readFilesRecursively(entry) {
  const path = entry.fullPath.slice(1);
  try {
    if (entry.isFile) {
      return [Object.assign(await new Promise(entry.file.bind(entry)), { path })];
    }

    const reader = entry.createReader();
    const files = [];
    // readEntries returns at most 100 entries per call.
    for (let entries; (entries = await new Promise(reader.readEntries.bind(reader))).length > 0; ) {
      for (const child of entries) {
        if (!isSystemFile(child)) {
          files.push(...(await readFilesRecursively(child)));
        }
      }
    }

    return files;
  } catch {
    return [new File([], path)];
  }
}

/**
 * Calls onFiles with the array of Files that were dropped or pasted anywhere on the page, including
 * those in folders.
 */
export function listenForDrops(onFiles) {
  const dropOverlay = h("div.drop", h("p", t("松开即核验", "Drop to check")));
  dropOverlay.addEventListener("dragleave", () => dropOverlay.remove());
  for (const type of ["dragenter", "dragover"]) {
    document.addEventListener(type, (event) => {
      if (!event.dataTransfer.types.includes("Files")) {
        return;
      }

      event.preventDefault();
      if (!dropOverlay.isConnected) {
        document.body.append(dropOverlay);
      }
    });
  }

  document.addEventListener("drop", async (event) => {
    event.preventDefault();
    dropOverlay.remove();
    const droppedFiles = [...event.dataTransfer.items].filter((item) => item.kind === "file").map((item) => {
      const entry = item.webkitGetAsEntry();
      return entry?.isDirectory ? readFilesRecursively(entry) : item.getAsFile();
    });

    if (droppedFiles.length > 0) {
      onFiles((await Promise.all(droppedFiles)).flat());
    }
  });

  document.addEventListener("paste", ({ clipboardData }) =>
    clipboardData.files.length > 0 && onFiles([...clipboardData.files])
  );
}
