/** A picture that the command drew, with links that save it. */

export interface PictureProps {
  /** What it shows, for readers who cannot see it. */
  title: string;
  /** The file name, without an extension. */
  name: string;
  svg: string;
  mermaid?: string;
}

/** As an image, an SVG runs no script and loads nothing, whatever text a trace put into it. */
export function Picture({ title, name, svg, mermaid }: PictureProps) {
  const image = dataUrl("image/svg+xml", svg);
  return (
    <figure class="picture">
      <img src={image} alt={title} />
      <figcaption>
        <a href={image} download={`${name}.svg`}>
          Save as SVG
        </a>
        {mermaid && (
          <a href={dataUrl("text/plain", mermaid)} download={`${name}.mmd`}>
            Save as Mermaid
          </a>
        )}
      </figcaption>
    </figure>
  );
}

export function dataUrl(type: string, text: string): string {
  return `data:${type};charset=utf-8,${encodeURIComponent(text)}`;
}
